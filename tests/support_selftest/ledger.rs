//! Tests of the ledger and its checks.

use std::fs;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::time::Duration;

use crate::support::ledger::{Entries, Ledger, Mark};
use crate::support::scratch::{CleanupSignal, Scratch};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Builds a ledger from `MARK RUN TOKEN` lines. All runs share one lock, and each has its own trigger.
fn entries(lines: &[&str]) -> Entries {
    let line = |line: &&str| {
        let [mark, run, token] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        format!("{mark}\tjob:a\t{token}\ta\tat-{run}\t1\t{run}\thost\t1.00\t7\t\n")
    };
    lines.iter().map(line).collect::<String>().parse().unwrap()
}

fn run(ledger: &Ledger, shell: &str, run: &str) -> Child {
    let env = [
        ("CRONLATCH_LOCK", "job:a"),
        ("CRONLATCH_FENCING_TOKEN", "41"),
        ("CRONLATCH_JOB", "a"),
        ("CRONLATCH_SCHEDULED_AT", "2026-01-01T00:00:00Z"),
        ("CRONLATCH_ATTEMPT", "1"),
        ("CRONLATCH_RUN_ID", run),
        ("CRONLATCH_HOST", "web-1"),
    ];
    let folder = ledger.path().parent().unwrap();
    Command::new("/bin/sh").args(["-c", shell]).envs(env).current_dir(folder).process_group(0).spawn().unwrap()
}

#[test]
fn sequential_runs_do_not_overlap() {
    let good = entries(&["start x 1", "beat x 1", "end x 1", "start y 2", "beat y 2", "start z 3", "end z 3"]);
    good.assert_locks_held();
    good.assert_each_trigger_ran_once();
    assert_eq!(good.runs_by_host().get("host"), Some(&3));
}

#[test]
fn a_run_that_continues_after_the_next_grant_is_an_overlap() {
    let bad = entries(&["start x 1", "start y 2", "beat x 1", "beat x 1", "end y 2"]);
    assert_eq!(bad.overlaps_per_lock().get("job:a").map(Vec::len), Some(1));
}

#[test]
fn a_child_that_outlives_its_run_into_the_next_is_an_overlap() {
    let bad = entries(&["start x 1", "end x 1", "start y 2", "end y 2", "beat x 1"]);
    assert!(!bad.overlaps_per_lock().is_empty());
}

#[test]
fn runs_under_different_locks_may_overlap() {
    let other = "start\tjob:b\t9\tb\tat\t1\tr\thost\t1.00\t8\t\n";
    let text =
        format!("start\tjob:a\t1\ta\tat\t1\tq\thost\t1.00\t7\t\n{other}end\tjob:a\t1\ta\tat\t1\tq\thost\t1.02\t7\t\n");
    let entries: Entries = text.parse().unwrap();
    assert!(entries.overlaps_per_lock().is_empty());
}

#[test]
fn a_decreasing_or_repeated_token_is_detected() {
    assert!(!entries(&["start x 2", "end x 2", "start y 1"]).tokens_rise_in_order_of_start());
    assert!(!entries(&["start x 2", "end x 2", "start y 2"]).tokens_rise_in_order_of_start());
    assert!(entries(&["start x 2", "end x 2", "start y 9"]).tokens_rise_in_order_of_start());
}

#[test]
fn a_retry_keeps_the_token_of_its_trigger() {
    let text = "start\tl\t5\ta\tat\t1\tr1\th\t1.00\t7\t\nend\tl\t5\ta\tat\t1\tr1\th\t1.00\t7\t\nstart\tl\t5\ta\tat\t2\tr2\th\t1.00\t7\t\n";
    text.parse::<Entries>().unwrap().assert_locks_held();
}

#[test]
fn a_trigger_that_ran_twice_is_counted() {
    let text = "start\tl\t5\ta\tat\t1\tr1\th\t1.00\t7\t\nstart\tl\t6\ta\tat\t1\tr2\tk\t1.00\t7\t\n";
    let runs = text.parse::<Entries>().unwrap().runs_per_trigger();
    assert_eq!(runs.into_values().collect::<Vec<_>>(), [2]);
}

#[test]
fn a_job_records_the_values_from_its_environment() {
    let scratch = Scratch::new("ledger", CleanupSignal::Kill);
    let ledger = Ledger::new(scratch.path());
    let status = run(&ledger, &ledger.job_then(Duration::from_millis(60), "exit 3"), "r-1").wait().unwrap();
    assert_eq!(status.code(), Some(3));
    let entries = ledger.read();
    let marks: Vec<_> = entries.iter().map(|entry| entry.mark).collect();
    assert_eq!(marks, [Mark::Start, Mark::Beat, Mark::Beat, Mark::Beat, Mark::End]);
    let first = entries.iter().next().unwrap();
    assert_eq!((first.lock.as_str(), first.token, first.host.as_str()), ("job:a", 41, "web-1"));
    assert!(first.at > Duration::from_secs(1), "{:?}", first.at);
}

#[test]
fn concurrent_jobs_do_not_corrupt_entries() {
    let scratch = Scratch::new("ledger", CleanupSignal::Kill);
    let ledger = Ledger::new(scratch.path());
    let jobs: Vec<_> = (0..8).map(|n| run(&ledger, &ledger.job(Duration::from_millis(200)), &n.to_string())).collect();
    for mut job in jobs {
        assert!(job.wait().unwrap().success());
    }
    assert_eq!(ledger.read().iter().count(), 8 * 12);
    assert!(!ledger.read().overlaps_per_lock().is_empty(), "eight jobs at once under one lock do overlap");
}

#[test]
fn an_entry_truncated_at_a_page_boundary_is_ignored() {
    let whole = "beat\tl\t5\ta\tat\t1\tr1\th\t1.00\t77\t\n";
    let count = |text: &str| text.parse::<Entries>().map(|entries| entries.iter().count());
    for length in 1..whole.len() - "\t\n".len() {
        let cut = &whole[..length];
        let first = whole.replace("r1", &"r".repeat(4096 - length - whole.len() + "r1".len()));
        let full_page = format!("{first}{cut}");
        assert_eq!(full_page.len(), 4096);
        assert_eq!(count(&full_page), Ok(1), "the entry is still being written");
        assert_eq!(count(&format!("{full_page}\n{whole}")), Ok(2), "the writer was killed");
        count(&format!("{whole}{cut}")).unwrap_err();
    }
}

#[test]
fn a_ledger_can_be_read_at_any_moment() {
    let scratch = Scratch::new("ledger", CleanupSignal::Kill);
    let ledger = Ledger::new(scratch.path());
    let line = format!("{}; while :; do mark beat; done", ledger.prelude());
    // Vary the entry length. Otherwise every entry could end exactly on a page boundary.
    let jobs = ["r-1", "r-22", "r-333"].map(|name| run(&ledger, &line, name));
    for _ in 0..300 {
        // Keep the ledger short, so that it is read more often.
        fs::write(ledger.path(), "").unwrap();
        while ledger.read().iter().count() < 200 {}
    }
    drop(scratch);
    for mut job in jobs {
        job.wait().unwrap();
    }
}

#[test]
fn scratch_cleanup_kills_a_job_and_child_that_ignore_sigterm() {
    let scratch = Scratch::new("ledger", CleanupSignal::Kill);
    let folder = scratch.path().to_owned();
    let ledger = Ledger::new(&folder);
    let mut job = run(&ledger, &ledger.stubborn_job(), "r-1");
    let pids = || ledger.read().marked(Mark::Beat).map(|entry| entry.pid).collect::<std::collections::BTreeSet<_>>();
    eventually("the job and its child write heartbeats", WAIT_TIMEOUT, || pids().len() == 2);
    let own = rustix::process::Pid::from_child(&job);
    rustix::process::kill_process(own, rustix::process::Signal::TERM).unwrap();
    eventually("the job records SIGTERM", WAIT_TIMEOUT, || ledger.read().marked(Mark::Term).next().is_some());
    let beats = ledger.read().marked(Mark::Beat).count();
    eventually("both keep running", WAIT_TIMEOUT, || ledger.read().marked(Mark::Beat).count() > beats + 4);
    let pids = pids();
    drop(scratch);
    assert!(!folder.exists());
    job.wait().unwrap();
    for pid in pids {
        assert!(!std::path::Path::new(&format!("/proc/{pid}/cwd")).exists(), "{pid} is still running");
    }
}
