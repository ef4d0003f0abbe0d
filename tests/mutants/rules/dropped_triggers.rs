//! Mutants that drop all triggers of one job without a record. Here the product must notice, not only the checker.

use super::{replay, violations};
use crate::mutants::program::Program;
use crate::mutants::rust::{NO_CATCH_UP_SCAN, RustMutant, build_unit_tests};

/// `upload` follows `dump`, and no alert is expected.
const SCENARIO: &str = "healthy_chain";

const IN_THE_SCHEDULER: RustMutant = RustMutant {
    file: "src/daemon/scheduler/mod.rs",
    rule: "let batch = ticker.advance(to);",
    replacement: r#"let mut batch = ticker.advance(to);
                    batch.due.retain(|due| !(MUTATED && due.job.name.as_str() == "dump"));"#,
};

const IN_DISPATCH: RustMutant = RustMutant {
    file: "src/daemon/dispatch/dispatcher.rs",
    rule: "let mut pending = self.claimer.begin_scheduled(&due);",
    replacement: r#"if MUTATED && due.job.name.as_str() == "dump" { return; }
                    let mut pending = self.claimer.begin_scheduled(&due);"#,
};

const IN_A_CHAIN: RustMutant = RustMutant {
    file: "src/store/runs/policies.rs",
    rule: ".chain(unregistered)",
    replacement: r#".chain(unregistered).filter(|it| !(MUTATED && it.job.as_str() == "upload"))"#,
};

pub static MUTANTS: [RustMutant; 3] = [IN_THE_SCHEDULER, IN_DISPATCH, IN_A_CHAIN];

#[test]
#[ignore = "needs --long and Python"]
fn the_product_alerts_on_each() {
    for (mutant, job) in [(IN_THE_SCHEDULER, "dump"), (IN_DISPATCH, "dump"), (IN_A_CHAIN, "upload")] {
        // Catch-up would otherwise run or record the dropped times.
        let simulator = Program::patched(build_unit_tests(), &[mutant.patch(), NO_CATCH_UP_SCAN.patch()]);
        let output = replay(SCENARIO, &simulator, None);
        let violations = violations(&output);
        assert!(!output.contains(&format!("record  {job}@")), "{job} has a record:\n{output}");
        assert!(!violations.iter().any(|line| line.starts_with("silent_job: ")), "{output}");
        let alerts = Vec::from_iter(violations.iter().filter_map(|line| line.strip_prefix("unexpected_alert: ")));
        assert!(matches!(alerts[..], [alert] if alert.starts_with(&format!("late of job/{job} "))), "{output}");
        println!("{}: {}", mutant.file, alerts[0]);
    }
}
