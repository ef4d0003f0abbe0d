//! How much masking slows a job that prints as fast as it can.

use std::fs;

use crate::IS_SMOKE_TEST;
use crate::compare::{Bound, Side, pairs, report};
use crate::support::cli::run_cli;
use crate::support::database::{Database, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};

const MIB: usize = if IS_SMOKE_TEST { 1 } else { 256 };

/// Returns one MiB of log lines, of which one in a thousand has a secret.
fn sample_output(secret: &str) -> String {
    let line = |number: usize| {
        let detail =
            if number.is_multiple_of(1_000) { secret.to_owned() } else { format!("{:032x}", fastrand::u128(..)) };
        format!("2027-01-31T02:15:00Z INFO copied the table orders_{number} to the warehouse, checksum {detail}\n")
    };
    String::from_iter((0..10_000).map(line))[..1 << 20].to_owned()
}

pub fn measure() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let secrets = Vec::from_iter((0..10).map(|_| String::from_iter((0..32).map(|_| fastrand::alphanumeric()))));
    let variables = secrets.iter().enumerate().map(|(number, secret)| format!("TOKEN_{number}={secret}\n"));
    let (env_file, log) = (fleet.folder().join("job.env"), fleet.folder().join("job.log"));
    fs::write(&env_file, String::from_iter(variables)).unwrap();
    fs::write(fleet.folder().join("sample"), sample_output(&secrets[0])).unwrap();

    // The log is left out, because it accepts far less than masking can process.
    let destinations = [("stored", "'discard'".to_owned()), ("file", format!("{log:?}"))];
    let (shell, env_file) = (format!("cat{}", " sample".repeat(MIB)), format!("env_file = {env_file:?}"));
    let mut schedule = Schedule::new(&fleet, &database).timing(180_000, 30_000, 15_000);
    for (name, output) in &destinations {
        for masks in [true, false] {
            let keys = [&env_file, "store_output = true", &format!("output = {output}"), &format!("mask = {masks}")];
            schedule = schedule.job(&format!("{name}-{masks}"), NEVER, &shell, &keys);
        }
    }
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    for (name, _) in &destinations {
        let speeds = pairs(|side| {
            let job = format!("{name}-{}", side == Side::Ours);
            let run = run_cli(&fleet.config_path("a"), &["trigger", &job, "--wait", "--json"]).objects().remove(0);
            let took = parse_timestamp(&run["finished_at"]).unwrap() - parse_timestamp(&run["started_at"]).unwrap();
            MIB as f64 / took.as_seconds_f64()
        });
        report(&format!("{name} output with ten secrets, MiB/s against `mask = false`"), &speeds, Bound::AtLeast(0.9));
    }
}
