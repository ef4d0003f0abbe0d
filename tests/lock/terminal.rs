//! In a terminal, a command behaves the same with and without a lock. `script(1)` provides the terminal.

use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use crate::lock::fixtures::Fixture;
use crate::support::daemon::binary;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A shell with job control in its own terminal.
struct Terminal {
    script: Child,
    shown: Arc<Mutex<String>>,
}

impl Terminal {
    fn open(stage: &Fixture) -> Self {
        let mut command = Command::new("script");
        command.args(["-qefc", "bash --norc --noprofile -i", "/dev/null"]).current_dir(stage.fleet.folder());
        command.env("CRONLATCH_CONFIG", stage.fleet.config_path("web-1")).env("PS1", "> ").env("C", binary());
        command.env("TERM", "dumb").env_remove("PROMPT_COMMAND");
        let mut script = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = script.stdout.take().unwrap();
        let shown = Arc::new(Mutex::new(String::new()));
        let written = shown.clone();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = output.read(&mut bytes) {
                written.lock().unwrap().push_str(&String::from_utf8_lossy(&bytes[..count]));
            }
        });
        Self { script, shown }
    }

    fn press(&mut self, keys: &str) {
        self.script.stdin.as_mut().unwrap().write_all(keys.as_bytes()).unwrap();
    }

    /// Waits until `text` appears in the output, ignoring echoed commands.
    #[track_caller]
    fn wait_for(&self, text: &str) {
        let shown = || self.shown.lock().unwrap().clone();
        let is_shown = || shown().lines().any(|line| line.trim() == text || line.contains(text) && !line.contains('$'));
        eventually(ExpectedText(text, &self.shown), WAIT_TIMEOUT, is_shown);
    }

    fn count(&self, text: &str) -> usize {
        self.shown.lock().unwrap().lines().filter(|line| line.trim().ends_with(text)).count()
    }
}

/// Describes the expected text, with the screen's contents at the time of formatting.
struct ExpectedText<'a>(&'a str, &'a Mutex<String>);

impl std::fmt::Display for ExpectedText<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?} on the screen:\n{}", self.0, self.1.lock().unwrap())
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        self.script.kill().ok();
        self.script.wait().ok();
    }
}

#[test]
fn an_interrupt_reaches_the_command_once_and_ends_the_calling_script() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    terminal.press("$C lock shared -- sh -c 'n=0; trap \"n=\\$((n+1))\" INT; echo re''ady; while test $n = 0; do sleep 0.02; done; i=0; while test $i -lt 25; do sleep 0.02; i=$((i+1)); done; echo go''t-$n; exit 3'; echo code=$?\n");
    terminal.wait_for("ready");
    terminal.press("\x03");
    terminal.wait_for("code=3");
    assert_eq!(terminal.count("got-1"), 1);

    std::fs::write(stage.file("two"), "$C lock shared -- sh -c 'echo re''ady-too; exec sleep 100'\necho next\n")
        .unwrap();
    terminal.press("bash two\n");
    terminal.wait_for("ready-too");
    terminal.press("\x03");
    terminal.press("echo code=$?\n");
    terminal.wait_for("code=130");
    assert_eq!(terminal.count("next"), 0, "bash aborts a script whose command died of SIGINT");
}

#[test]
fn an_interrupt_ends_the_wait_for_leftover_processes() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    // A shell's background process ignores INT.
    let script = "(while test -e /proc/$$; do sleep 0.02; done; echo > exited; exec sleep 600) & exit 3";
    terminal.press(&format!("$C lock shared --linger 1h -- sh -c '{script}'; echo code=$?\n"));
    stage.wait_for("exited");
    terminal.press("\x03");
    terminal.wait_for("code=3");
}

#[test]
fn a_command_reads_from_the_terminal_and_opens_it() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    terminal.press(
        "$C lock shared -- sh -c 'echo re''ady; read -r word; echo got-$word > /dev/tty; test -t 0; echo tty=$?'\n",
    );
    terminal.wait_for("ready");
    terminal.press("apple\n");
    terminal.wait_for("got-apple");
    terminal.wait_for("tty=0");
}

#[test]
fn a_suspended_command_keeps_its_lock_if_resumed_in_time() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    terminal.press("$C lock shared --ttl 1m -- sh -c 'echo re''ady; read -r word; echo got-$word'; echo code=$?\n");
    terminal.wait_for("ready");
    terminal.press("\x1a");
    terminal.wait_for("suspended; resume within");
    terminal.wait_for("code=148");
    assert_eq!(stage.lock(&[], "true").code, 75);
    terminal.press("fg\n");
    terminal.press("apple\n");
    terminal.wait_for("got-apple");
    stage.wait_until_free();
}

#[test]
fn a_command_that_stays_suspended_loses_its_lock() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    terminal.press("$C lock shared -- sh -c 'echo $$ > pid; echo re''ady; read -r word'; echo code=$?\n");
    terminal.wait_for("ready");
    let pid: i32 = stage.wait_for("pid").trim().parse().unwrap();
    terminal.press("\x1a");
    terminal.wait_for("code=148");
    assert_eq!(stage.lock(&["--wait", "20s"], "true").code, 0);
    assert!(!crate::support::machine::is_alive(pid));
    terminal.press("fg; echo code=$?\n");
    terminal.wait_for("code=76");
}

#[test]
fn a_background_command_does_not_steal_the_shells_input() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    terminal.press("$C lock shared -- sh -c 'echo > up; read -r word; echo stolen-$word' &\n");
    stage.wait_for("up");
    terminal.press("echo shell-re''ads; jobs\n");
    terminal.wait_for("shell-reads");
    terminal.press("kill -9 %1; echo killed-n''ow\n");
    terminal.wait_for("killed-now");
    assert_eq!(stage.lock(&["--wait", "20s"], "true").code, 0);
}

#[test]
fn closing_the_terminal_ends_the_command_and_releases_the_lock() {
    let stage = Fixture::sqlite();
    let mut terminal = Terminal::open(&stage);
    terminal.press("$C lock shared -- sh -c 'echo $$ > pid; exec sleep 100'\n");
    let pid: i32 = stage.wait_for("pid").trim().parse().unwrap();
    drop(terminal);
    stage.wait_until_free();
    assert!(!crate::support::machine::is_alive(pid));
}
