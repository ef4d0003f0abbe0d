//! `config/notify-by-mail` with Debian's Exim, whose `sendmail` exits first and delivers in a background process.

use std::fs;
use std::os::unix::fs::chown;
use std::path::Path;

use nix::unistd::{Uid, User};

use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::{copy_program, write_script};
use crate::support::schedule::{EVERY_SECOND, Schedule};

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
    write_script(&folder.join("sendmail"), &format!("exec /usr/sbin/exim4 -C {path}/exim.conf \"$@\""));
    chown(folder, Some(uid.as_raw()), Some(gid.as_raw())).unwrap();
}

#[test]
#[ignore = "needs Exim"]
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
