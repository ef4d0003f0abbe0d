//! What whoever goes on watching is told.

use rustix::process::Signal;

use crate::http::browser::Browser;
use crate::http::stage::Stage;
use crate::support::fleet::Fleet;
use crate::support::schedule::NEVER;
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

#[test]
fn news_bring_a_new_run_and_what_it_writes() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let wait = "echo first; while test ! -e go-on; do sleep 0.02; done; echo '</pre>second'; while test ! -e end; do sleep 0.02; done";
    let stage = Stage::with(fleet, database, |schedule| schedule.job("long", NEVER, wait, &[]));
    let mut browser = Browser::new(&stage.door);
    let address = |page: &str| {
        let live = page.split_once("data-live=\"").unwrap().1.split('"').next().unwrap();
        live.replace("&amp;", "&")
    };
    let live = address(&browser.read("/").text);
    let mut news = browser.listen(&live);
    browser.act("/jobs/long", "trigger", &[]);
    let run = stage.database.wait_for_run("long", "is under way", |run| !run.is_final());
    let of_run = |data: &str, text: &str| data.contains(&run.id) && data.contains(text);
    news.wait_for(|name, _| name == "changed").unwrap();
    news.wait_for(|name, data| name == "output" && of_run(data, "\"first\\n\"")).unwrap();
    let is_told = format!("data-run=\"{}\"", run.id);
    eventually("it runs on the page, too", PATIENCE, || browser.read("/").text.contains(&is_told));
    let live = address(&browser.read(&format!("/runs/{}", run.id)).text);
    let mut of_its_page = browser.listen(&live);
    std::fs::write(stage.fleet.folder().join("go-on"), "").unwrap();
    of_its_page.wait_for(|name, data| name == "output" && of_run(data, "first\\n</pre>second\\n")).unwrap();
    std::fs::write(stage.fleet.folder().join("end"), "").unwrap();
    stage.database.wait_for_run("long", "is over", |run| run.state == "succeeded");
    of_its_page.wait_for(|name, _| name == "changed").unwrap();
    browser.read(&format!("/runs/{}", run.id)).has("long succeeded");
}

#[test]
fn so_many_watch_at_once_and_nobody_holds_a_stop_up() {
    let mut stage = Stage::sqlite();
    let browser = Browser::new(&stage.door);
    let mut watching: Vec<_> = (0..64).map(|_| browser.listen("/live")).collect();
    watching.iter_mut().for_each(|news| news.wait_for(|name, _| name == "changed").unwrap());
    assert!(stage.door.ask("GET", "/live", None).problem(503).contains("Too many pages"));
    assert_eq!(stage.acquire("report", "a", 60).status, 200, "others are served");
    stage.fleet["web-1"].signal(Signal::TERM);
    assert!(stage.fleet["web-1"].wait_exit(PATIENCE).success());
    let last_lines: Vec<_> = watching.into_iter().map(|news| news.last_line()).collect();
    assert_eq!(last_lines, ["0"; 64], "each is ended, and none waited for until it is cut off");
}
