"""How each product is configured and started, and which scheduled times its history accounts for.

Every product has one store host and three job hosts. The job is due every second.
"""

import json
import pwd
import re
import shutil
import sys
import urllib.request
from abc import ABC, abstractmethod
from datetime import datetime
from pathlib import Path
from typing import Any

from network import ROOT, STORE_ADDRESS, WORK, Host, StoreHost, wait_for

# `consul lock` has no option for its session TTL, so the other products are set to match it.
LEASE_SECONDS = 15
NANOSECONDS = 10**9
SCRIPTS = ROOT / "scripts"


def request(port: int, path: str, body: object = None) -> Any:
    """Calls the HTTP API of the store."""
    data = None if body is None else json.dumps(body).encode()
    with urllib.request.urlopen(f"http://{STORE_ADDRESS}:{port}{path}", data, timeout=10) as response:
        return json.load(response)


def as_user(name: str) -> list[str]:
    return ["setpriv", f"--reuid={name}", f"--regid={pwd.getpwnam(name).pw_gid}", "--clear-groups"]


def epoch_seconds(timestamp: str) -> int:
    """Converts a UTC time in RFC 3339 format, rounding down."""
    return int(datetime.fromisoformat(timestamp[:19] + "+00:00").timestamp())


def add_latest_unrecorded(times: set[int], logged_at: int) -> None:
    """Counts a log line that does not name its scheduled time for the latest time that has no record yet."""
    while logged_at in times:
        logged_at -= 1
    times.add(logged_at)


class Product(ABC):
    # The arguments for `install`.
    packages: tuple[str, ...] = ()
    # The name of the process that the `kill` and `stop` faults signal.
    daemon = "daemon"
    # The name of the process that ends with it, and that the `restart` fault starts again.
    service = "daemon"
    # A variant of a product is measured only with the faults for which it makes a difference.
    only_faults: tuple[str, ...] | None = None
    # False if `lock-loop` has to choose the scheduled times and prevent duplicates.
    has_scheduler = True

    def __init__(self, store: StoreHost, hosts: list[Host]) -> None:
        self.store, self.hosts = store, hosts

    @abstractmethod
    def start_store(self) -> None:
        """Starts or restarts the process named "store", and waits until it serves requests."""

    @abstractmethod
    def start_hosts(self) -> None:
        """Returns when all three hosts can run the job."""

    @abstractmethod
    def version(self) -> str: ...

    def recorded_times(self) -> set[int] | None:
        """Returns the scheduled times that the product has a record of, or None if it keeps no history."""
        return None


class Cronlatch(Product):
    def start_store(self) -> None:
        programs = Path(self.store.run("pg_config", "--bindir").strip())
        as_postgres = as_user("postgres")
        data = self.store.directory / "data"
        if not data.exists():
            data.mkdir()
            shutil.chown(data, "postgres")
            self.store.run(*as_postgres, programs / "initdb", "--auth=trust", "--encoding=UTF8", data)
            (data / "pg_hba.conf").write_text("host all all samenet trust\n")
        log = self.store.directory / "store.log"
        log.touch()
        earlier_starts = log.read_text().count("ready to accept")
        self.store.start("store", *as_postgres, programs / "postgres", "-D", data, "-h", STORE_ADDRESS, "-k", "")
        wait_for("PostgreSQL", lambda: log.read_text().count("ready to accept") > earlier_starts)

    def start_hosts(self) -> None:
        for host in self.hosts:
            # heartbeat and kill_grace have the same ratio to ttl as their defaults.
            (host.directory / "cronlatch.toml").write_text(f"""
                [database]
                url = "postgres://postgres@{STORE_ADDRESS}/postgres"
                [daemon]
                state_dir = "{host.directory}/data"
                [lock]
                ttl = "{LEASE_SECONDS}s"
                heartbeat = "{LEASE_SECONDS * 1000 // 6}ms"
                kill_grace = "{LEASE_SECONDS * 1000 // 12}ms"
                [jobs.job]
                every = "1s"
                overlap = "wait"
                command = ["{SCRIPTS}/job", "{WORK}"]
                user = "root"
            """)
        self._command(self.hosts[0], "migrate")
        for host in self.hosts:
            host.start("daemon", ROOT / "cronlatch", "daemon", "--config=cronlatch.toml")
        wait_for("three daemons", lambda: len(json.loads(self._command(self.hosts[0], "hosts", "--json"))) == 3)

    def _command(self, host: Host, *arguments: str) -> str:
        return host.run(ROOT / "cronlatch", *arguments, f"--config={self.hosts[0].directory}/cronlatch.toml")

    def version(self) -> str:
        return f"{self.store.run(ROOT / 'cronlatch', '--version').strip()}, {self.store.run('pg_config', '--version')}"

    def recorded_times(self) -> set[int]:
        history = self._command(self.store, "runs", "job", "--json", "--limit=1000")
        (WORK / "history.json").write_text(history)
        times: set[int] = set()
        for run in json.loads(history):
            # Consecutive missed times share one record.
            first = epoch_seconds(run["scheduled_at"])
            last = epoch_seconds(run.get("scheduled_until") or run["scheduled_at"])
            times.update(range(first, last + 1))
        return times


class Etcd(Product):
    packages: tuple[str, ...] = ("etcd",)
    has_scheduler = False
    daemon = "lock"
    service = "loop"
    URL = f"http://{STORE_ADDRESS}:2379"

    def start_store(self) -> None:
        urls = [f"--listen-client-urls={self.URL}", f"--advertise-client-urls={self.URL}"]
        self.store.start("store", "etcd", "--data-dir=data", *urls)
        wait_for("etcd", lambda: request(2379, "/health")["health"] == "true")

    def start_hosts(self) -> None:
        loop = [f"{SCRIPTS}/lock-loop", "etcd", str(WORK), str(LEASE_SECONDS)]
        for host in self.hosts:
            host.start("loop", "env", f"ETCDCTL_ENDPOINTS={self.URL}", *loop)
        wait_for("three leases", lambda: len(request(2379, "/v3/lease/leases", {}).get("leases", [])) >= 3)

    def version(self) -> str:
        return f"etcd {request(2379, '/version')['etcdserver']}"


class Cronstable(Etcd):
    """etcd elects the host that schedules. The lease against overlap and the history are files on a shared mount.

    Reports, metrics, the web server and discovery are off unless they are configured. The only listener is on loopback.
    """

    packages = ("etcd", "cronstable")
    has_scheduler = True
    daemon = "daemon"
    service = "daemon"
    COMMAND = ("env", f"PYTHONPATH={ROOT}/programs/python", sys.executable, "-B", "-m", "cronstable")

    def start_hosts(self) -> None:
        for host in self.hosts:
            # Leader and fail-closed skip a run instead of risking a second one. The logging section adds the time.
            (host.directory / "cronstable.yaml").write_text(f"""
                cluster:
                  backend: etcd
                  electLeader: true
                  etcd:
                    ttl: {LEASE_SECONDS}
                    endpoints:
                      - {self.URL}
                state:
                  path: {host.mount_shared()}
                  topology: shared
                  slotTtlSeconds: {LEASE_SECONDS}
                  onStoreUnavailable: fail-closed
                jobs:
                  - name: job
                    schedule: "* * * * * * *"
                    clusterPolicy: Leader
                    concurrencyPolicy: Forbid
                    concurrencyScope: cluster
                    command:
                      - {SCRIPTS}/job
                      - {WORK}
                logging:
                  version: 1
                  disable_existing_loggers: false
                  formatters:
                    timed:
                      format: "%(created)f %(message)s"
                  handlers:
                    stderr:
                      class: logging.StreamHandler
                      formatter: timed
                  root:
                    level: INFO
                    handlers:
                      - stderr
            """)
            host.start("daemon", *self.COMMAND, "--config=cronstable.yaml")
        wait_for("three daemons", lambda: all("joined quorum" in self._log(host) for host in self.hosts))

    @staticmethod
    def _log(host: Host) -> str:
        return (host.directory / "daemon.log").read_text()

    def version(self) -> str:
        return f"cronstable {self.store.run(*self.COMMAND, '--version').strip()}, {super().version()}"

    def recorded_times(self) -> set[int]:
        """The history has only the runs that started. The logs have those and the skipped ones, so they count."""
        return {time for host in self.hosts for time in self.logged_times(self._log(host))}

    @staticmethod
    def logged_times(log: str) -> set[int]:
        times: set[int] = set()
        for seconds, message in re.findall(r"^(\d+)\.\d+ (.*)", log, re.MULTILINE):
            time = int(seconds)
            if behind := re.match(r"job job: the scheduler fell behind by (\d+)s", message):
                times.update(range(time - int(behind[1]), time))
            elif message.startswith(("Starting job job", "Job job: still running", "Job job skipped")):
                add_latest_unrecorded(times, time)
        return times


class Consul(Product):
    packages = ("consul",)
    has_scheduler = False
    daemon = "lock"
    service = "loop"

    def _start_agent(self, host: Host, name: str, **settings: object) -> None:
        common = {"data_dir": "data", "bind_addr": host.address, "disable_update_check": True}
        (host.directory / "consul.json").write_text(json.dumps(common | settings))
        host.start(name, "consul", "agent", "-config-file=consul.json")

    def start_store(self) -> None:
        # Consul's documentation recommends raft_multiplier = 1 for production. It shortens the election at a restart.
        performance = {"raft_multiplier": 1}
        # A new server may not have saved its peers yet, and would end their sessions if it came back without them.
        peers = [host.address for host in self.hosts] if (self.store.directory / "data").exists() else []
        settings = {"bootstrap_expect": 1, "client_addr": STORE_ADDRESS, "performance": performance}
        self._start_agent(self.store, "store", server=True, retry_join=peers, **settings)
        wait_for("the Consul server", lambda: request(8500, "/v1/status/leader"))

    def start_hosts(self) -> None:
        for host in self.hosts:
            self._start_agent(host, "agent", retry_join=[STORE_ADDRESS])
        wait_for("four healthy agents", lambda: len(request(8500, "/v1/health/state/passing")) == 4)
        for host in self.hosts:
            host.start("loop", SCRIPTS / "lock-loop", "consul", WORK, str(LEASE_SECONDS))
        wait_for("three sessions", lambda: len({s["Node"] for s in request(8500, "/v1/session/list")}) == 3)

    def version(self) -> str:
        return f"Consul {request(8500, '/v1/agent/self')['Config']['Version']}"


class ConsulAgent(Consul):
    """Consul has two processes on each host. This variant signals the agent instead of `consul lock`."""

    only_faults = ("kill", "stop")
    daemon = "agent"


class Nomad(Product):
    packages = ("nomad",)
    # Heartbeats are 1 to 2 s apart, so the server gives up on a host 14 to 15 s after the last one. The client stops
    # the job early enough for SIGKILL to come before that.
    HEARTBEAT = f'min_heartbeat_ttl = "1s"\nheartbeat_grace = "{LEASE_SECONDS - 2}s"'
    disconnect: dict[str, object] = {"StopOnClientAfter": (LEASE_SECONDS - 3) * NANOSECONDS, "Replace": False}

    def _start_agent(self, host: Host, name: str, settings: str) -> None:
        (host.directory / "nomad.hcl").write_text(f"""
            data_dir = "{host.directory}/data"
            bind_addr = "{host.address}"
            disable_update_check = true
            consul {{
                auto_advertise = false
                server_auto_join = false
                client_auto_join = false
            }}
            {settings}
        """)
        # As root, Nomad does not start without access to the machine's control groups.
        shutil.chown(host.directory, "nobody")
        host.start(name, *as_user("nobody"), "nomad", "agent", "-config=nomad.hcl")

    def start_store(self) -> None:
        # Only the debug log records a launch that was skipped because of prohibit_overlap.
        settings = f'log_level = "debug"\nserver {{\nenabled = true\nbootstrap_expect = 1\n{self.HEARTBEAT}\n}}'
        self._start_agent(self.store, "store", settings)
        wait_for("the Nomad server", lambda: request(4646, "/v1/status/leader"))

    def start_hosts(self) -> None:
        settings = f"""
            client {{
                enabled = true
                servers = ["{STORE_ADDRESS}"]
                network_interface = "eth0"
                options {{
                    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
                    "driver.allowlist" = "raw_exec"
                }}
            }}
            plugin "raw_exec" {{
                config {{ enabled = true }}
            }}
        """
        for host in self.hosts:
            self._start_agent(host, "daemon", settings)
        wait_for("three clients", lambda: [n["Status"] for n in request(4646, "/v1/nodes")] == ["ready"] * 3)
        request(4646, "/v1/jobs", {"Job": self._job()})

    def _job(self) -> dict[str, object]:
        task = {
            "Name": "job",
            "Driver": "raw_exec",
            "Config": {"command": f"{SCRIPTS}/job", "args": [str(WORK)]},
            "KillTimeout": LEASE_SECONDS * NANOSECONDS // 12,
            "LogConfig": {"Disabled": True},
        }
        # Restarts, rescheduling and replacement would each start a scheduled time again.
        group = {
            "Name": "job",
            "Tasks": [task],
            "RestartPolicy": {"Attempts": 0, "Mode": "fail"},
            "ReschedulePolicy": {"Attempts": 0, "Unlimited": False},
            "Disconnect": self.disconnect,
        }
        periodic = {"Specs": ["* * * * * * *"], "SpecType": "cron", "ProhibitOverlap": True}
        return {"ID": "job", "Type": "batch", "Periodic": periodic, "TaskGroups": [group]}

    def version(self) -> str:
        return f"Nomad {request(4646, '/v1/agent/self')['member']['Tags']['build']}"

    def recorded_times(self) -> set[int]:
        history = {name: request(4646, f"/v1/{name}") for name in ("jobs", "allocations", "evaluations")}
        (WORK / "history.json").write_text(json.dumps(history))
        times = {int(job["ID"].rpartition("-")[2]) for job in history["jobs"] if job["ParentID"]}
        for line in (self.store.directory / "store.log").read_text().splitlines():
            if "skipping launch of periodic job" in line:
                add_latest_unrecorded(times, epoch_seconds(line.split()[0]))
        return times


class NomadWait(Nomad):
    """This variant gives up failover to rule out overlap: the job does not start again until its host is back."""

    only_faults = ("kill", "stop", "host-loss", "partition")
    disconnect = {"LostAfter": 3600 * NANOSECONDS, "Replace": False, "Reconcile": "keep_original"}


PRODUCTS: dict[str, type[Product]] = {
    "cronlatch": Cronlatch,
    "cronstable": Cronstable,
    "etcd": Etcd,
    "consul": Consul,
    "consul-agent": ConsulAgent,
    "nomad": Nomad,
    "nomad-wait": NomadWait,
}
