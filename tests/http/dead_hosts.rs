//! The pages do not call a run "running" once its daemon is dead.

use crate::http::browser::Browser;
use crate::http::fixtures::Fixture;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn a_run_of_a_dead_daemon_is_marked_on_every_page() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // The lock outlives the test, so the run is never recorded as lost.
    let jobs = |schedule: Schedule| {
        let schedule =
            schedule.timing(600_000, 1_000, 1_000).job("here", NEVER, "exec sleep 600", &["hosts = \"web-1\""]);
        // The forecast covers only the locks of jobs that a live host can run.
        let schedule = schedule.job("other", NEVER, "true", &["lock = \"db\""]);
        schedule.job("there", NEVER, "exec sleep 600", &["hosts = \"web-2\"", "lock = \"db\""])
    };
    let mut stage = Fixture::with(fleet, database, jobs);
    stage.fleet.configure("web-2", &jobs(Schedule::new(&stage.fleet, &stage.database)).on("web-2"));
    stage.fleet.launch("web-2");
    stage.fleet.wait_until_up();
    let [here, there] = ["here", "there"].map(|job| {
        stage.fleet.trigger("web-1", job);
        format!("/runs/{}", stage.database.wait_for_run(job, "runs", |run| run.state == "running").id)
    });
    let mut browser = Browser::new(&stage.listener);
    eventually("both run", WAIT_TIMEOUT, || browser.read("/").text.contains("· 2 running"));

    stage.fleet["web-2"].kill9();
    let overview = "on 1 host · 1 running · 1 with a dead host";
    eventually("the overview knows", WAIT_TIMEOUT, || browser.read("/").text.contains(overview));
    browser.read("/").has("web-2 is dead").has(">Last seen ").has("whose daemon is dead; expires");
    browser.read("/?state=running").has("data-job=\"here\"").lacks("data-job=\"there\"");
    for path in ["/jobs/there", "/runs?job=there", &there] {
        let page = browser.read(path);
        page.has(">host dead<").has("its daemon was last seen").lacks("data-state=\"running\"").lacks("Running on");
    }
    browser.read(&here).has("here running").has("Running on web-1").lacks("host dead");
    browser.read("/timeline?since=1m&lock=db").has("host dead: held until").lacks("is running");
    browser.read("/timeline?since=1m").has("a run of there whose daemon is dead");
}
