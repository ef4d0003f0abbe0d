"""A scheduler in a box of its own (see `box`), with what it uses and what it started."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).parent
PATIENCE = 120


class Boxed:
    """Runs `PROGRAM ARGUMENTS...` from its entry to its end; `folder` is what it knows as /mnt."""

    def __init__(self, target, program, *arguments):
        self.target, self.program = Path(target), HERE / program
        self.arguments = [str(argument) for argument in arguments]

    def __enter__(self):
        self.folder = Path(tempfile.mkdtemp(prefix=f"{self.program.name}-", dir=self.target))
        self.folder.chmod(0o755)
        for program in ("stamp", "cronlatch"):
            shutil.copy(self.target / program, self.folder)
        (self.folder / "starts").touch()
        (self.folder / "starts").chmod(0o666)
        command = [HERE / "box", self.target / "installed", self.folder, self.program]
        said = open(self.folder / "said", "w")
        self.process = subprocess.Popen([*command, *self.arguments], stdout=said, stderr=said)
        try:
            self._wait_until_ready()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        shutil.rmtree(self.folder)

    def _wait_until_ready(self):
        until = time.monotonic() + PATIENCE
        while not (self.folder / "ready").exists():
            if self.process.poll() is not None or time.monotonic() > until:
                raise SystemExit(f"{self.program.name} did not start:\n{(self.folder / 'said').read_text()[-2000:]}")
            time.sleep(0.05)

    def starts(self):
        """When jobs started, in seconds since 1970."""
        return [float(line) for line in (self.folder / "starts").read_text().split()]

    def processes(self):
        """The scheduler's and the database's, as two lists of ids; the scripts that started them are neither."""
        scheduler, database = [], []
        namespace = os.readlink(f"/proc/{self.first_process()}/ns/pid")
        for process in filter(str.isdigit, os.listdir("/proc")):
            try:
                if os.readlink(f"/proc/{process}/ns/pid") == namespace:
                    program = os.path.basename(os.readlink(f"/proc/{process}/exe"))
                    {"bash": [], "postgres": database, "etcd": database}.get(program, scheduler).append(int(process))
            except OSError:  # gone, or none of ours
                pass
        return scheduler, database

    def first_process(self):
        pid = self.process.pid
        return Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0]
