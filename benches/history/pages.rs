//! Measures the web pages and the API of a daemon with many more jobs.

use std::time::Instant;

use crate::support::client::Endpoint;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};
use crate::{IS_SMOKE_TEST, report};

const EXTRA_JOBS: u32 = if IS_SMOKE_TEST { 100 } else { 10_000 };

pub fn measure(database: &Database, fleet: &mut Fleet, mut schedule: Schedule, run_pages: &[&str]) {
    for job in 0..EXTRA_JOBS {
        schedule = schedule.job(&format!("many-{job}"), NEVER, "true", &[]);
    }
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()));
    fleet.wait_until_up();
    let endpoint = Endpoint::Unix(socket);
    let read = |path: &str| {
        let started = Instant::now();
        let page = endpoint.connect().ask("GET", path, &[("accept", "text/html")], None);
        let took = started.elapsed();
        assert_eq!(page.status, 200, "{path}: {page:?}");
        (took, String::from_utf8(page.body).unwrap())
    };
    eventually("the daemon lists its jobs", WAIT_TIMEOUT, || read("/?job=many-1").1.contains("data-job=\"many-1\""));
    let general_pages = [
        "/",
        "/?page=7",
        "/?state=wrong",
        "/?job=9",
        "/jobs/hourly-7",
        "/jobs/hourly-7?state=failed",
        "/runs",
        "/runs?state=lost",
        "/timeline?since=24h",
        "/timeline?since=24h&lock=job%3Ahourly-7",
    ];
    for path in general_pages.iter().chain(run_pages) {
        report(database, &format!("page `{path}`"), || read(path).0);
    }
    let old: serde_json::Value = serde_json::from_str(&read("/api/v1/runs?until=80d&limit=1").1).unwrap();
    let deep = format!("cursor={}", old["next_cursor"].as_str().unwrap());
    let filters = ["", "job=often-0", "host=web-1", "host=retired", "job=often-0&host=retired", "state=cancelled"];
    for query in filters.into_iter().flat_map(|filter| [filter.to_owned(), format!("{filter}&{deep}")]) {
        let path = format!("/api/v1/runs?{query}");
        report(database, &format!("`GET {path}`"), || read(&path).0);
    }
}
