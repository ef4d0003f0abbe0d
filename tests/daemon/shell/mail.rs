//! `config/notify-by-mail` with Python's mail parser, and with Debian's Exim, whose `sendmail` exits first and delivers
//! in a background process.

use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;
use std::process::Command;

use nix::unistd::{Uid, User};

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::{copy_program, write_script};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::tools::require;

const MAILS: usize = 10;

/// Writes a `sendmail` into `folder` that runs Exim with a private configuration, spool and log. Its only router
/// delivers to the file `mailbox`. Exim drops its privileges when a non-root user passes `-C`.
fn install_exim(folder: &Path, user: &User) {
    fs::create_dir(folder).unwrap();
    let (path, uid, gid) = (folder.display(), user.uid, user.gid);
    let configuration = format!(
        "primary_hostname = localhost\n\
         exim_user = {uid}\n\
         exim_group = {gid}\n\
         spool_directory = {path}/spool\n\
         log_file_path = {path}/%slog\n\
         keep_environment =\n\
         begin routers\n\
         local:\n  driver = accept\n  transport = mailbox\n\
         begin transports\n\
         mailbox:\n  driver = appendfile\n  file = {path}/mailbox\n  user = {uid}\n  group = {gid}\n"
    );
    fs::write(folder.join("exim.conf"), configuration).unwrap();
    require("Exim");
    write_script(&folder.join("sendmail"), &format!("exec /usr/sbin/exim4 -C {path}/exim.conf \"$@\""));
    chown(folder, Some(uid.as_raw()), Some(gid.as_raw())).unwrap();
}

#[test]
#[ignore = "needs no other mail server and Exim"]
fn every_notification_is_delivered_when_it_is_logged_as_sent() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let own = Uid::effective();
    let user = if own.is_root() { User::from_name("nobody") } else { User::from_uid(own) }.unwrap().unwrap();
    let (exim, notify) = (fleet.folder().join("exim"), fleet.folder().join("notify-by-mail"));
    install_exim(&exim, &user);
    copy_program(&Path::new(env!("CARGO_MANIFEST_DIR")).join("config/notify-by-mail"), &notify);
    let keys = [
        format!("user = {:?}", user.name),
        format!("env = {{ SENDMAIL = {:?} }}", exim.join("sendmail")),
        format!("on_failure = [{notify:?}, \"ops@localhost\"]"),
    ];
    let jobs: Vec<_> = (0..MAILS).map(|job| format!("job{job}")).collect();
    let schedule = jobs.iter().fold(Schedule::new(&fleet, &database), |schedule, job| {
        schedule.job(job, EVERY_SECOND, "echo disk full; exit 1", &keys.each_ref().map(String::as_str))
    });
    fleet.start(&["a"], |host| schedule.on(host));
    // A streak of failures is notified once.
    for job in &jobs {
        fleet["a"].wait_for_event("notice.sent", |event| event["job"] == job.as_str());
    }
    let read = |name| fs::read_to_string(exim.join(name)).unwrap_or_default();
    let mailbox = read("mailbox");
    let delivered = jobs.iter().filter(|job| mailbox.contains(&format!("Subject: [cronlatch] {job} failed")));
    assert_eq!((delivered.count(), mailbox.matches("disk full").count()), (MAILS, MAILS), "{}", read("mainlog"));
}

/// Stands in for `sendmail`: checks the message's syntax, and prints its subject and body.
const PARSER: &str = r#"exec python3 -c '
import email, email.header, email.policy, sys
raw = sys.stdin.buffer.read()
message = email.message_from_bytes(raw, policy=email.policy.strict)
assert raw.isascii() and all(len(line) <= 78 and not line.endswith(b" ") for line in raw.split(b"\n")), raw
assert message["MIME-Version"] == "1.0" and message["Date"].datetime and message["To"] == "ops@localhost", raw
assert not any(header.defects for header in message.values()), raw
for word in email.message_from_bytes(raw)["Subject"].split():
    str(email.header.make_header(email.header.decode_header(word)))  # Fails if the word splits a character.
sys.stdout.buffer.write((message["Subject"] + "\n" + message.get_content()).encode())
'"#;

#[test]
#[ignore = "needs Python"]
fn the_message_is_valid_for_any_job_name_and_output() {
    let folder = tempfile::tempdir().unwrap();
    let sendmail = folder.path().join("sendmail");
    write_script(&sendmail, PARSER);
    let tail = format!("größe = 5 \n.\n\ttab\r\n{} \n{}\n=41 end", "x".repeat(72), "日本語 long ".repeat(200));
    for job in ["backup", "größe prüfen", "=?utf-8?Q?x?=", &"x".repeat(190), &"a🕒".repeat(95)] {
        let output = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("config/notify-by-mail"))
            .arg("ops@localhost")
            .env("SENDMAIL", &sendmail)
            .envs([("CRONLATCH_JOB", job), ("CRONLATCH_OUTPUT_TAIL", &tail)])
            .output()
            .unwrap();
        assert!(output.status.success(), "{job}: {}", String::from_utf8_lossy(&output.stderr));
        let expected = format!("[cronlatch] {job} failed\n\nEnd of the output:\n{tail}\n");
        assert_eq!(String::from_utf8(output.stdout).unwrap(), expected);
    }
}

#[test]
#[ignore = "needs Python"]
fn the_message_has_the_summary_the_description_and_the_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let sendmail = folder.path().join("sendmail");
    write_script(&sendmail, PARSER);
    let description = "Owner: Zoë, 100%s $(true)\nhttps://wiki.example/a";
    let output = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("config/notify-by-mail"))
        .arg("ops@localhost")
        .env("SENDMAIL", &sendmail)
        .envs([("CRONLATCH_JOB", "a"), ("CRONLATCH_TEXT", "Job a failed.")])
        .envs([("CRONLATCH_CLUSTER", "prod"), ("CRONLATCH_DESCRIPTION", description)])
        .output()
        .unwrap();
    let expected = format!("[cronlatch] a failed (prod)\nJob a failed.\n\n{description}\n\ncluster            prod\n");
    assert!(output.stdout.starts_with(expected.as_bytes()), "{output:?}");
}
