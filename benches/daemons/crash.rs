//! How many claimed runs never start if the daemon is killed during a burst.

use std::fs;

use crate::compare::note;
use crate::lateness::{compile, next, sleep_until};
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;
use crate::{IS_SMOKE_TEST, server};

const JOBS: usize = if IS_SMOKE_TEST { 100 } else { 1_000 };
const PERIOD: u64 = 5;

/// When the daemon is killed, in milliseconds after the due time.
const MOMENTS: &[i32] = if IS_SMOKE_TEST { &[0] } else { &[-20, 250, 500] };

pub fn measure() {
    let cluster = server::start_durable();
    for &moment in MOMENTS {
        let (mut fleet, database) = (Fleet::new(), server::database(&cluster));
        let (mark, starts) = (compile(fleet.folder()), fleet.folder().join("starts"));
        fs::write(&starts, "").unwrap();
        let mut schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
        let command = format!("command = [{mark:?}, {starts:?}]");
        for job in 0..JOBS {
            schedule = schedule.table(&format!("job-{job}"), &format!("*/{PERIOD} * * * * *"), &[&command]);
        }
        fleet.start(&["a"], |host| schedule.on(host));
        fleet.wait_until_up();
        let due = next(PERIOD, 0.0) + 2.0 * PERIOD as f64;
        sleep_until(due + f64::from(moment) / 1e3);
        fleet["a"].kill9();
        sleep_until(due + 2.0);

        let count = |condition: &str| {
            let of_burst = format!("SELECT count(*)::text FROM runs WHERE scheduled_at = to_timestamp({due})");
            server::number(&database, &format!("{of_burst} AND {condition}"))
        };
        let starts = fs::read_to_string(&starts).unwrap();
        let started = starts.lines().filter(|line| line.parse::<f64>().unwrap() >= due).count() as f64;
        let (claimed, recorded) = (count("claimed_at IS NOT NULL"), count("finished_at IS NOT NULL"));
        note(
            &format!("{JOBS} jobs, daemon killed {moment} ms after they are due"),
            format!("{} claimed but not started, {} started but not recorded", claimed - started, started - recorded),
        );
    }
}
