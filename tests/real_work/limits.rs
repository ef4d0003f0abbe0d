//! `memory_max`, `cpu_quota` and `tasks`, enforced by a real kernel under the supplied units.

use serde_json::Value;

use super::vm::Vm;
use crate::support::database::parse_timestamp;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// In KiB, the unit of `memory_peak_kib`.
const MIB: u64 = 1024;

/// Uses 100 MiB, which no limit here allows.
const ALLOCATE: &str = "dd if=/dev/zero of=/dev/null bs=100M count=1";

/// Three processes that each hold 20 MiB at the same time, because nothing reads what they write.
const HOLD: &str = "for i in 1 2 3; do dd if=/dev/zero bs=20M count=1 | sleep 5 & done; wait";

/// Two busy processes, for six seconds.
const SPIN: &str = "for i in 1 2; do timeout 6 sh -c 'while :; do :; done' & done; wait";

/// Starts up to 20 processes and prints the number of each. The shell exits when it cannot fork.
const FORK: &str = "i=0; while [ $i -lt 20 ]; do sleep 600 & i=$((i + 1)); echo $i; done";

fn job(name: &str, shell: &str, keys: &str) -> String {
    format!("[jobs.{name}]\nschedule = {NEVER:?}\nshell = {shell:?}\n{keys}\n")
}

/// Boots a machine with these jobs. They run as an unprivileged user under either unit.
fn boot(jobs: &[String]) -> Vm {
    let settings = "[database]\nurl = 'sqlite:///var/lib/cronlatch/cronlatch.db'\n\
                    [defaults]\nuser = 'cronlatch'\ndirectory = '/tmp'\nlinger = '0s'\n";
    Vm::boot(&format!("{settings}{}", jobs.concat()))
}

fn outcome(run: &Value) -> (&str, Option<&str>) {
    (run["state"].as_str().unwrap(), run["reason"].as_str())
}

fn number(run: &Value, name: &str) -> u64 {
    run[name].as_u64().unwrap_or_else(|| panic!("{name} is missing in {run}"))
}

#[track_caller]
fn assert_out_of_memory(run: &Value) {
    assert_eq!(outcome(run), ("failed", Some("out_of_memory")), "{run}");
}

#[track_caller]
fn assert_succeeded(run: &Value) {
    assert_eq!(outcome(run), ("succeeded", None), "{run}");
}

fn check_memory_max(unit: &str) {
    let limit = "limits = { memory_max = '48M' }";
    let on_stop = format!("on_stop = '{ALLOCATE} && echo $CRONLATCH_STOP_REASON >>stops'");
    let mut vm = boot(&[
        job("greedy", &format!("exec {ALLOCATE}"), &format!("{limit}\n{on_stop}")),
        job("greedy-child", &format!("{ALLOCATE} || exit 3"), limit),
        job("modest", "dd if=/dev/zero of=/dev/null bs=8M count=1", limit),
        job("killed", "kill -KILL $$", limit),
        job("tree", HOLD, "limits = { memory_max = '90M' }"),
        job("unlimited", ALLOCATE, ""),
    ]);
    vm.must(&format!("systemctl start {unit}"));

    let greedy = vm.run_job("greedy");
    assert_out_of_memory(&greedy);
    assert!((40 * MIB..=49 * MIB).contains(&number(&greedy, "memory_peak_kib")), "{greedy}");
    assert_eq!(vm.must("cat /tmp/stops"), "out_of_memory", "the shim survives, and on_stop has no limit");
    assert_succeeded(&vm.run_job("unlimited"));
    assert_out_of_memory(&vm.run_job("greedy-child"));

    // Neither the peak nor the kill of an earlier run counts for a later one.
    let modest = vm.run_job("modest");
    assert_succeeded(&modest);
    assert!((8 * MIB..24 * MIB).contains(&number(&modest, "memory_peak_kib")), "{modest}");
    let killed = vm.run_job("killed");
    assert!(killed["signal"] == 9 && killed["reason"] != "out_of_memory", "{killed}");

    let tree = vm.run_job("tree");
    assert_succeeded(&tree);
    assert!((60 * MIB..90 * MIB).contains(&number(&tree, "memory_peak_kib")), "{tree}");
    assert_eq!(vm.must(&format!("systemctl show {unit} --value -p NRestarts")), "0");
    assert_eq!(vm.events("run.limit_unenforced"), [] as [Value; 0]);
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn memory_max_applies_to_the_whole_run_and_to_nothing_else() {
    check_memory_max("cronlatch");
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn an_unprivileged_daemon_enforces_memory_max() {
    check_memory_max("cronlatch-unprivileged");
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn cpu_quota_and_tasks_apply_to_the_whole_run_and_to_nothing_else() {
    // The kernel's count of throttled periods does not depend on the load of the real machine.
    let spin = format!("{SPIN}; grep nr_throttled /sys/fs/cgroup$(cut -d : -f 3 /proc/self/cgroup)/cpu.stat; true");
    let mut vm = boot(&[
        job("slow", &spin, "limits = { cpu_quota = '10%' }"),
        job("fast", &spin, ""),
        job("few", FORK, "limits = { tasks = 5 }"),
        job("many", FORK, ""),
    ]);
    vm.must("systemctl start cronlatch");
    let last_number = |run: &Value| {
        run["output_tail"].as_str()?.lines().rev().find_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
    };

    let (slow, fast) = (vm.run_job("slow"), vm.run_job("fast"));
    // On a busy machine, the throttled job needs seconds just to start its processes, and gets its quota for those too.
    let time = |field: &str| parse_timestamp(&slow[field]).unwrap();
    let elapsed_ms = (time("finished_at") - time("started_at")).num_milliseconds().unsigned_abs();
    assert!(last_number(&slow) > Some(10) && number(&slow, "cpu_ms") * 100 < elapsed_ms * 15, "{slow}");
    assert!(last_number(&fast) <= Some(0) && number(&fast, "cpu_ms") > number(&slow, "cpu_ms"), "{fast}");

    let (few, many) = (vm.run_job("few"), vm.run_job("many"));
    assert_eq!(
        (outcome(&few).0, last_number(&few)),
        ("failed", Some(4)),
        "the shell counts, and the shim does not: {few}"
    );
    assert_eq!((outcome(&many).0, last_number(&many)), ("succeeded", Some(20)), "{many}");
    assert_eq!(vm.run("pidof sleep").1, "");
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn limits_still_apply_after_a_restart_and_after_a_crash() {
    let limit = "limits = { memory_max = '48M' }";
    let mut vm = boot(&[
        job("greedy", &format!("exec {ALLOCATE}"), limit),
        job("long", "exec sleep 600", &format!("{limit}\non_stop = 'echo $CRONLATCH_RUN_ID >stopped'")),
    ]);
    vm.must("systemctl start cronlatch");
    assert_out_of_memory(&vm.run_job("greedy"));
    vm.must("systemctl restart cronlatch");
    assert_out_of_memory(&vm.run_job("greedy"));

    vm.must("cronlatch trigger long");
    let run = vm.wait_for_run("long", |run| run["state"] == "running");
    vm.must("systemctl kill --kill-whom=main --signal=KILL cronlatch");
    let lost = vm.wait_for_run("long", |run| run["state"] != "running");
    assert_eq!(outcome(&lost), ("lost", Some("daemon_restarted")), "{lost}");
    eventually("on_stop has run", WAIT_TIMEOUT, || run["id"] == vm.run("cat /tmp/stopped").1);
    assert_out_of_memory(&vm.run_job("greedy"));
    assert_eq!(vm.events("run.limit_unenforced"), [] as [Value; 0]);
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn a_limit_without_its_controller_is_reported_and_the_others_apply() {
    let mut vm = boot(&[
        job("greedy", &format!("exec {ALLOCATE}"), "limits = { memory_max = '48M' }"),
        job("few", FORK, "limits = { memory_max = '48M', tasks = 5 }"),
    ]);
    let warns = |vm: &mut Vm| {
        vm.run("cronlatch doctor").1.lines().any(|line| line.starts_with("warn") && line.contains("memory_max"))
    };
    vm.must("systemctl start cronlatch");
    assert!(!warns(&mut vm));
    assert_out_of_memory(&vm.run_job("greedy"));
    assert!(!warns(&mut vm));

    vm.must("systemctl stop cronlatch");
    vm.must("printf '[Slice]\\nDisableControllers=memory\\n' >/etc/systemd/system/system.slice");
    vm.must("systemctl daemon-reload && systemctl start cronlatch");
    assert!(warns(&mut vm));
    assert_succeeded(&vm.run_job("greedy"));
    assert_eq!(outcome(&vm.run_job("few")).0, "failed");
    let jobs: Vec<_> = vm.events("run.limit_unenforced").iter().map(|event| event["job"].clone()).collect();
    assert_eq!(jobs, ["greedy", "few"]);
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn an_unprivileged_daemon_enforces_limits_without_the_mark_of_systemd_251() {
    let mut vm = boot(&[job("greedy", &format!("exec {ALLOCATE}"), "limits = { memory_max = '48M' }")]);
    let group = "/sys/fs/cgroup/system.slice/cronlatch-unprivileged.service";
    let start = format!("ExecStart=/bin/sh -c \"setfattr -x user.delegate {group} && exec cronlatch daemon\"");
    vm.drop_in("cronlatch-unprivileged", &["ExecStart=", &start]);
    vm.must("systemctl start cronlatch-unprivileged");
    assert_out_of_memory(&vm.run_job("greedy"));

    for doctor in ["cronlatch doctor --json", "su cronlatch -c '/usr/bin/cronlatch doctor --json'"] {
        let findings: Vec<Value> = serde_json::from_str(&vm.must(doctor)).unwrap();
        let found = |check: &str| findings.iter().find(|finding| finding["check"] == check).unwrap()["found"].clone();
        assert!(found("cgroup").as_str().unwrap().starts_with("The cgroup is delegated"), "{findings:#?}");
        assert!(found("job limits").as_str().unwrap().starts_with("The cgroup has the"), "{findings:#?}");
    }
}

fn check_restart_beside_a_stuck_process(unit: &str) {
    let limits = "limits = { memory_max = '48M', cpu_quota = '100%', tasks = 20 }";
    let mut vm = boot(&[
        job("greedy", &format!("exec {ALLOCATE}"), limits),
        job("stuck", "echo $$ >pid; exec sleep 600", limits),
    ]);
    vm.drop_in(unit, &["TimeoutStopSec=5s", "Restart=no"]);
    vm.must(&format!("systemctl start {unit} && cronlatch trigger stuck"));
    eventually("the job has started", WAIT_TIMEOUT, || vm.run("test -s /tmp/pid").0 == 0);

    // Like a process that waits for a dead file server, one in the cgroup v1 freezer survives SIGKILL.
    vm.must("mkdir /freezer && mount -t cgroup -o freezer none /freezer && mkdir /freezer/stuck");
    vm.must("cat /tmp/pid >/freezer/stuck/cgroup.procs && echo FROZEN >/freezer/stuck/freezer.state");
    eventually("the job is frozen", WAIT_TIMEOUT, || vm.must("cat /freezer/stuck/freezer.state") == "FROZEN");
    vm.must(&format!("systemctl kill --kill-whom=main --signal=KILL {unit}"));
    eventually("the unit has failed", 2 * WAIT_TIMEOUT, || vm.run(&format!("systemctl is-failed {unit}")).0 == 0);

    // If systemd cannot start the daemon, only its own account of the stop and the start says why.
    vm.must(&format!("systemctl start {unit} || {{ journalctl -n 40 -u {unit}; false; }}"));
    assert!(vm.must("cat /proc/$(cat /tmp/pid)/cgroup").contains(&format!("/{unit}.service/shim-")));
    assert_out_of_memory(&vm.run_job("greedy"));
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn the_daemon_restarts_beside_a_stuck_process() {
    check_restart_beside_a_stuck_process("cronlatch");
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn an_unprivileged_daemon_restarts_beside_a_stuck_process() {
    check_restart_beside_a_stuck_process("cronlatch-unprivileged");
}

#[test]
#[ignore = "needs --long, x86-64 and QEMU"]
fn many_small_processes_that_exhaust_the_units_memory_do_not_get_the_daemon_killed() {
    let swarm = "for i in $(seq 60); do dd if=/dev/zero bs=5M count=1 | sleep 40 & done; wait";
    let mut vm = boot(&[
        job("score", "cat /proc/self/oom_score_adj", ""),
        job("backup", "until rm go 2>/dev/null; do sleep 1; done", ""),
        job("swarm", swarm, ""),
    ]);
    for unit in ["cronlatch-unprivileged", "cronlatch"] {
        vm.must(&format!("systemctl start {unit}"));
        assert_eq!(vm.run(&format!("cat /proc/$(systemctl show -P MainPID {unit})/oom_score_adj")).1.trim(), "-900");
        assert_eq!(vm.run_job("score")["output_tail"].as_str().map(str::trim), Some("0"));
    }
    vm.must("systemctl set-property --runtime cronlatch MemoryMax=200M && cronlatch trigger backup");
    vm.wait_for_run("backup", |run| run["state"] == "running");
    vm.run_job("swarm");
    vm.must("grep 'oom_kill [1-9]' /sys/fs/cgroup/system.slice/cronlatch.service/memory.events");
    vm.must("touch /tmp/go && chown cronlatch /tmp/go");
    assert_succeeded(&vm.wait_for_run("backup", |run| run["state"] != "running"));
}
