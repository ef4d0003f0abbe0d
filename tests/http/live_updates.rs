//! Live page updates through server-sent events.

use rustix::process::Signal;

use crate::http::browser::Browser;
use crate::http::fixtures::Fixture;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::NEVER;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn events_report_a_new_run_and_its_output() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let wait = "echo first; while test ! -e go-on; do sleep 0.02; done; echo '</pre>second'; while test ! -e end; do sleep 0.02; done";
    let stage = Fixture::with(fleet, database, |schedule| schedule.job("long", NEVER, wait, &[]));
    let mut browser = Browser::new(&stage.listener);
    let address = |page: &str| {
        let live = page.split_once("data-live=\"").unwrap().1.split('"').next().unwrap();
        live.replace("&amp;", "&")
    };
    let live = address(&browser.read("/").text);
    let mut events = browser.listen(&live);
    browser.act("/jobs/long", "trigger", &[]);
    let run = stage.database.wait_for_run("long", "is running", |run| !run.is_final());
    let of_run = |data: &str, text: &str| data.contains(&run.id) && data.contains(text);
    events.wait_for(|name, _| name == "changed").unwrap();
    events.wait_for(|name, data| name == "output" && of_run(data, "\"first\\n\"")).unwrap();
    let run_attribute = format!("data-run=\"{}\"", run.id);
    eventually("the overview shows the run", WAIT_TIMEOUT, || browser.read("/").text.contains(&run_attribute));
    let live = address(&browser.read(&format!("/runs/{}", run.id)).text);
    let mut run_events = browser.listen(&live);
    std::fs::write(stage.fleet.folder().join("go-on"), "").unwrap();
    run_events.wait_for(|name, data| name == "output" && of_run(data, "first\\n</pre>second\\n")).unwrap();
    std::fs::write(stage.fleet.folder().join("end"), "").unwrap();
    stage.database.wait_for_run("long", "has ended", |run| run.state == "succeeded");
    run_events.wait_for(|name, _| name == "changed").unwrap();
    browser.read(&format!("/runs/{}", run.id)).has("long succeeded");
}

#[test]
fn event_streams_are_limited_and_do_not_delay_shutdown() {
    let mut stage = Fixture::sqlite();
    let browser = Browser::new(&stage.listener);
    let mut streams: Vec<_> = (0..64).map(|_| browser.listen("/live")).collect();
    streams.iter_mut().for_each(|events| events.wait_for(|name, _| name == "changed").unwrap());
    assert!(stage.listener.ask("GET", "/live", None).problem(503).contains("Too many pages"));
    assert_eq!(stage.acquire("report", "a", 60).status, 200, "other requests are still served");
    stage.fleet["web-1"].signal(Signal::TERM);
    assert!(stage.fleet["web-1"].wait_exit(WAIT_TIMEOUT).success());
    let last_lines: Vec<_> = streams.into_iter().map(|events| events.last_line()).collect();
    assert_eq!(last_lines, ["0"; 64], "every stream ends cleanly instead of being aborted");
}
