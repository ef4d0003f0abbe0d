//! Finds work that a command leaves running in the background.
//!
//! Cron lets such work finish, but cronlatch stops it after `linger`. The imported job gets the longest `linger`, which
//! costs nothing if the work ends early. The command is left unchanged.

use super::lints::truncate;
use super::note::{Note, NoteKind};
use crate::shell::options::{Syntax, is_listed};
use crate::shell::program::{Program, wrapper_syntax};
use crate::shell::script::Script;
use crate::shell::words::Operator;

pub(super) const SETTING: &str = "linger = \"24h\"";

/// `autossh` adds `-M` to the options of `ssh`, where that takes no value.
const SSH: Syntax = Syntax { operands: 1, with_value: "B b c D E e F I i J L l m O o P p Q R S W w" };
const AUTOSSH: Syntax = Syntax { operands: 1, with_value: "B b c D E e F I i J L l M m O o P p Q R S W w" };

/// Options can follow the URLs. `-n` starts options such as `-nv`.
const WGET: Syntax = Syntax { operands: usize::MAX, with_value: "A a B D e I i l n O o P Q R T t U w X" };

/// The options with which daemon(1) stays in the foreground or only controls a running process.
const DAEMON_CONTROLS: &str = "-f --foreground --running --restart --stop --list";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause<'a> {
    /// `&>` or `&>>` in a shell that may be dash.
    Redirection,
    Ampersand,
    /// The name of a program that detaches.
    Program(&'a str),
    Laravel,
    Magento,
}

/// Returns a note if `script` leaves work running. The job then needs [`SETTING`].
pub(super) fn check(line: usize, script: &Script) -> Option<Note> {
    let (cause, remedy) = match find(script)? {
        Cause::Redirection => (
            "Dash, which is /bin/sh on Debian and Ubuntu, reads `&>` as `&` and `>`, which starts a background process.",
            "Write `> FILE 2>&1` instead of `&> FILE`, or `>> FILE 2>&1` instead of `&>> FILE`, and remove `linger`.",
        ),
        Cause::Ampersand => (
            "The `&` starts a background process.",
            "To record its result, remove the `&` and `linger`. Start a service from a systemd unit instead.",
        ),
        Cause::Program(name) => (
            &*format!("`{}` starts a background process.", truncate(name)),
            "To record its result, run it in the foreground and remove `linger`. Start a service from a systemd unit \
             instead.",
        ),
        Cause::Laravel => (
            "Laravel's `schedule:run` can start tasks in the background.",
            "Laravel never starts the tasks of a skipped minute, so make each task that can take a minute a job of its \
             own. docs/tasks.md has a recipe for the scheduler.",
        ),
        Cause::Magento => (
            "Magento's `cron:run` starts tasks and queue consumers in the background.",
            "A consumer that waits for messages would block the job, so run those as services. docs/tasks.md says how.",
        ),
    };
    let problem = format!(
        "{cause} The job has `{SETTING}`, so that this work can finish as it did in cron. Until then, the job's next \
         runs are skipped. Its exit code is not recorded, and after 24 hours it is killed."
    );
    Some(Note::new(line, NoteKind::Differs, problem, remedy))
}

fn find(script: &Script) -> Option<Cause<'_>> {
    let scripts = script.with_nested();
    // The login shell that `su` starts is unknown, and `useradd` defaults to /bin/sh.
    let may_be_dash = |script: &Script| matches!(script.shell.as_str(), "sh" | "dash" | "");
    if scripts.iter().any(|script| script.has_bash_redirection && may_be_dash(script)) {
        return Some(Cause::Redirection);
    }
    let has_ampersand = scripts.iter().any(|script| leaves_jobs(script));
    has_ampersand.then_some(Cause::Ampersand).or_else(|| script.programs().find_map(cause_in))
}

/// Returns whether the shell exits without a `wait` for all its background jobs.
fn leaves_jobs(script: &Script) -> bool {
    let mut jobs = 0_usize;
    for step in &script.steps {
        match step.builtin("wait") {
            Some([]) => jobs = 0,
            Some(processes) => jobs = jobs.saturating_sub(processes.len()),
            None => {}
        }
        jobs += usize::from(step.operator == Operator::Background);
    }
    jobs > 0
}

fn cause_in(program: &Program) -> Option<Cause<'_>> {
    let name = program.name();
    let has_word = |words| program.arguments.iter().any(|word| is_listed(words, word));
    let has_option = |names| wrapper_syntax(name).is_some_and(|syntax| syntax.parse(&program.arguments).has(names));
    let detaches = match name {
        // Their work runs under a server, so cronlatch does not stop it.
        "docker" | "podman" | "kubectl" | "systemd-run" => return None,
        "ssh" => SSH.parse(&program.arguments).has("f"),
        "autossh" => AUTOSSH.parse(&program.arguments).has("f"),
        "sudo" => has_option("b background"),
        "daemon" if is_listed("daemon /usr/bin/daemon /usr/sbin/daemon /usr/local/bin/daemon", &program.path) => {
            !program.arguments.iter().take_while(|word| *word != "--").any(|word| is_listed(DAEMON_CONTROLS, word))
        }
        // It forks if it leads a process group, which it does if the shell replaces itself with it.
        "setsid" => !has_option("w wait"),
        "screen" => has_option("d") && has_option("m"),
        "tmux" => has_option("d") && has_word("new new-session"),
        "daemonize" => true,
        "dtach" => has_word("-n"),
        "start-stop-daemon" => has_word("-S --start"),
        "wget" => WGET.parse(&program.arguments).has("b background"),
        _ if controls_service(program) => has_word("start restart"),
        // The arguments belong to the program that it runs.
        _ if program.inner().is_some() => return None,
        _ if has_word("schedule:run") => return Some(Cause::Laravel),
        "magento" if has_word("cron:run") => return Some(Cause::Magento),
        "git" => false,
        _ => has_word("--daemon --daemonize --background --detach --fork"),
    };
    detaches.then_some(Cause::Program(name))
}

/// Matches init scripts and similar programs, which start a service as their own descendant.
fn controls_service(program: &Program) -> bool {
    let is_init_script = ["/init.d/", "/rc.d/"].into_iter().any(|directory| program.path.contains(directory));
    is_init_script || is_listed("apachectl apache2ctl pg_ctl", program.name())
}

#[cfg(test)]
mod tests {
    use super::Cause::{Ampersand, Laravel, Redirection};
    use super::*;
    use crate::shell::script::parse_for_test;

    #[test]
    fn finds_background_work() {
        for (line, cause) in [
            ("dump &> /var/log/dump", Redirection),
            ("dump&>>log && tidy", Redirection),
            ("SHELL=/bin/dash\nflock /run/a -c 'dump &>log'", Redirection),
            ("SHELL=/bin/bash\nsh -c 'dump &>log'", Redirection),
            ("su - app -c 'dump &> log'", Redirection),
            ("SHELL=/bin/bash\nrunuser -l app -c 'dump &> log'", Redirection),
            ("SHELL=/bin/bash\ndump &>log &", Ampersand),
            ("xargs -n1 sh -c '/opt/one $0 &'", Ampersand),
            ("cat list | xargs -I {} -P 4 nice bash -c 'dump {} &'", Ampersand),
            ("eval \"dump &\"", Ampersand),
            ("eval dump '&'", Ampersand),
            ("sudo -b -u app dump", Cause::Program("sudo")),
            ("sudo --background dump", Cause::Program("sudo")),
            ("daemon --name a -- dump -f", Cause::Program("daemon")),
            ("wget -qb http://example.org/", Cause::Program("wget")),
            ("wget http://example.org/ --background", Cause::Program("wget")),
            ("ssh -i key -fN -L 1:db:2 host", Cause::Program("ssh")),
            ("autossh -M 0 host -f -N", Cause::Program("autossh")),
            ("pidof worker || /etc/init.d/worker start", Cause::Program("worker")),
            ("php bin/magento cron:run", Cause::Magento),
            ("pg_ctl -D /srv/db restart", Cause::Program("pg_ctl")),
            ("dump >log 2>&1&", Ampersand),
            ("dump & # later", Ampersand),
            ("dump & tidy", Ampersand),
            ("(cd /srv; dump) & tidy", Ampersand),
            ("{ dump & }; tidy", Ampersand),
            ("pgrep agent || (nohup agent &)", Ampersand),
            ("a & wait; b &", Ampersand),
            ("a & b & wait $!", Ampersand),
            ("su joe -c 'dump &'", Ampersand),
            ("curl http://example.org/?a=1&b=2", Ampersand),
            ("nice setsid dump -w", Cause::Program("setsid")),
            ("screen -dmS dump dump", Cause::Program("screen")),
            ("screen -S dump -d -m dump", Cause::Program("screen")),
            ("tmux new-session -ds dump dump", Cause::Program("tmux")),
            ("start-stop-daemon --start -b --exec /opt/agent", Cause::Program("start-stop-daemon")),
            ("nice /opt/agent --daemon", Cause::Program("agent")),
            ("cd /srv && php artisan schedule:run >> /dev/null 2>&1", Laravel),
            ("$PHP artisan --quiet schedule:run", Laravel),
        ] {
            assert_eq!(find(&parse_for_test(line)), Some(cause), "{line}");
        }
    }

    #[test]
    fn ignores_work_that_ends_with_the_command() {
        for line in [
            "a && b 2>&1 >&2 <&- | c",
            "a &&>log b",
            "curl 'http://example.org/?a=1&b=2' \"&>\" \\& $((1&2)) # &",
            "a & b & wait",
            "a & p=$!; b; wait $p",
            "nohup dump >log",
            "setsid -w dump",
            "screen -Dm dump",
            "tmux send-keys -t irc quit",
            "SHELL=/bin/bash\ndump &>log",
            "SHELL=/bin/bash\ndump |& logger",
            "bash -c 'dump &>>log'",
            "flock /run/a bash -c 'dump &>log'",
            "sudo docker exec app php artisan schedule:run",
            "docker run --detach image",
            "su -s /bin/bash app -c 'dump &> log'",
            "bash -c 'eval \"dump &> log\"'",
            "sudo -u backup dump -b",
            "daemon --foreground -- dump",
            "/opt/shop/daemon status",
            "wget -nv -Obackup -qO- http://example.org/",
            "ssh -i key host rm -f old --daemon",
            "/etc/init.d/worker reload",
            "systemctl restart worker",
            "xargs -n1 sh -c 'dump $0'",
        ] {
            assert_eq!(find(&parse_for_test(line)), None, "{line}");
        }
    }
}
