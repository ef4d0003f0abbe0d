//! How late jobs start, compared with a loop that only sleeps until the scheduled time and spawns them.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};
use std::{fs, thread};

use crate::compare::{Bound, PAIRS, figure, percentile, report};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::support::wait::{WAIT_TIMEOUT, eventually};
use crate::{IS_SMOKE_TEST, server};

/// Jobs per scheduled time, period in seconds, scheduled times per sample, and the bound on the ratio.
const CASES: [(usize, u64, usize, f64); 3] = [(1, 2, 5, 1.3), (100, 4, 1, 1.5), (1_000, 12, 1, 2.0)];

/// A minimal program that records the time at which it started.
const MARK: &str = r#"
#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>
int main(int argc, char **argv) {
    struct timespec now;
    char line[40];
    clock_gettime(CLOCK_REALTIME, &now);
    int length = snprintf(line, sizeof line, "%lld.%09ld\n", (long long)now.tv_sec, now.tv_nsec);
    int file = open(argv[argc - 1], O_WRONLY | O_APPEND);
    return write(file, line, length) != length;
}
"#;

pub fn measure() {
    let cluster = server::start();
    let cases = if IS_SMOKE_TEST { &CASES[..1] } else { &CASES };
    for &(jobs, period, periods_per_sample, bound) in cases {
        let mut fleet = Fleet::new();
        let database = server::database(&cluster);
        let mark = compile(fleet.folder());
        let [ours, bare] = ["ours", "bare"].map(|name| fleet.folder().join(name));
        fs::write(&ours, "").unwrap();
        fs::write(&bare, "").unwrap();
        let mut schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
        let command = format!("command = [{mark:?}, {ours:?}]");
        for job in 0..jobs {
            schedule = schedule.table(&format!("job-{job}"), &format!("*/{period} * * * * *"), &[&command]);
        }
        // The baseline loop has no concurrency limit either.
        let slots = format!("[daemon]\nmax_running_jobs = {}\n", 2 * jobs);
        fleet.start(&["a"], |host| schedule.on(host).replacen("[daemon]\n", &slots, 1));
        fleet.wait_until_up();
        eventually("the first have run", WAIT_TIMEOUT, || lateness(&ours, period, 0.0).len() >= 2 * jobs);
        let rounds = if IS_SMOKE_TEST { PAIRS } else { PAIRS * periods_per_sample };
        let first_scheduled = next(period, 0.0);
        database.query("SELECT pg_stat_statements_reset()::text");
        for _ in 0..rounds {
            let half = period as f64 / 2.0;
            spawn_at(next(period, half), jobs, &mark, &bare);
        }
        sleep_until(next(period, 0.0));
        fleet.drain(WAIT_TIMEOUT);
        let [mut ours, mut bare] = [(&ours, 0.0), (&bare, period as f64 / 2.0)].map(|(file, offset)| {
            let late = lateness(file, period, offset);
            let late = late.into_iter().filter(|(at, _)| *at >= first_scheduled).map(|(_, late)| late * 1e3);
            let mut late: Vec<f64> = late.take(rounds * jobs).collect();
            late.chunks_mut(rounds * jobs / PAIRS).map(|chunk| percentile(chunk, 99)).collect::<Vec<_>>()
        });
        ours.truncate(PAIRS);
        bare.truncate(PAIRS);
        let pairs: Vec<_> = ours.into_iter().zip(bare).collect();
        report(
            &format!("start lateness, jobs at one instant: {jobs}; 99 %, ms; daemon / loop that only spawns"),
            &pairs,
            Bound::AtMost(bound),
        );
        claims(&database, jobs, first_scheduled);
        server::explain(&database);
    }
}

/// Reports how late the database recorded the claims.
fn claims(database: &Database, jobs: usize, since: f64) {
    let late = format!(
        "SELECT (percentile_disc(0.99) WITHIN GROUP (ORDER BY extract(epoch FROM claimed_at - scheduled_at) * 1000))::text \
         FROM runs WHERE scheduled_at >= to_timestamp({since})"
    );
    let late = server::number(database, &late);
    figure(&format!("claims made, jobs at one instant: {jobs}; 99 %"), late, "ms", Bound::AtMost(5.0));
}

pub fn compile(folder: &Path) -> PathBuf {
    let (source, program) = (folder.join("mark.c"), folder.join("mark"));
    fs::write(&source, MARK).unwrap();
    assert!(Command::new("cc").arg("-O2").arg(&source).arg("-o").arg(&program).status().unwrap().success());
    program
}

fn now() -> f64 {
    SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs_f64()
}

/// Returns the next time that is `offset` seconds after a multiple of `period`.
pub fn next(period: u64, offset: f64) -> f64 {
    let period = period as f64;
    ((now() - offset) / period).ceil() * period + offset
}

pub fn sleep_until(at: f64) {
    thread::sleep(Duration::from_secs_f64((at - now()).max(0.0)));
}

/// The baseline: the minimum work that any scheduler must do.
fn spawn_at(at: f64, jobs: usize, mark: &Path, file: &Path) {
    sleep_until(at);
    let spawn = |_| Command::new(mark).arg(file).stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap();
    let children: Vec<_> = (0..jobs).map(spawn).collect();
    for mut child in children {
        child.wait().unwrap();
    }
}

/// Returns the scheduled time and lateness, in seconds, of each start recorded in a file.
fn lateness(file: &Path, period: u64, offset: f64) -> Vec<(f64, f64)> {
    let period = period as f64;
    let text = fs::read_to_string(file).unwrap();
    let started = text.lines().filter_map(|line| line.parse::<f64>().ok());
    let late = |at: f64| {
        let scheduled = ((at - offset) / period).floor() * period + offset;
        (scheduled, at - scheduled)
    };
    started.map(late).collect()
}
