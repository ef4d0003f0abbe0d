//! End-to-end tests of the daemon, using the real binary, real signals and real databases.
//!
//! Each file covers one behaviour. Jobs record what they do in a ledger, and the tests read the database with their own
//! SQL. `tests/fleet.rs` is the long-running test with three daemons.

/// Defines a test on each database for functions that take a fleet and a database.
macro_rules! on_both_databases {
    ($($case:ident,)+) => {
        mod postgres {
            $(#[test]
            #[ignore = "needs PostgreSQL"]
            fn $case() {
                super::$case(super::Fleet::new(), &super::Database::postgres());
            })+
        }
        mod sqlite {
            $(#[test]
            fn $case() {
                let fleet = super::Fleet::new();
                let database = super::Database::sqlite_in(fleet.folder());
                super::$case(fleet, &database);
            })+
        }
    };
}

pub mod accounting;
mod after_a_failure;
mod alert_content;
pub mod backfill;
mod bursts;
mod cancel;
mod catch_up;
mod cgroup;
mod chain_repair;
mod clock;
mod clock_steps;
pub(crate) mod cluster_alerts;
mod cluster_log;
mod commands;
mod connections;
mod crash;
mod database_settings;
mod declining;
mod definition_changes;
mod disagreement;
mod drains;
mod early_claims;
mod exhausted;
mod failover;
mod final_output;
mod forced_release;
mod full_disk;
mod host_alerts;
mod host_choice;
mod incidents;
mod job_pings;
pub mod jobs;
mod just_reloaded;
mod late;
mod leaks;
mod lease;
mod left_behind;
mod listening;
mod lock_service;
mod logging;
mod logs;
mod lost_responses;
mod manual;
mod masking;
mod notifications;
mod offline;
mod on_stop;
mod outage;
mod outbox;
mod output;
mod output_alerts;
mod overdue;
mod overlap;
mod panics;
mod partition;
mod pinging;
mod placement;
mod planned;
mod predecessors;
mod process_trees;
mod processes;
mod reconnecting;
mod registration;
mod reload;
mod replace;
mod rerun;
mod restart;
mod restore;
mod retrying;
mod revalidation;
mod run_command;
mod run_slots;
mod same_host;
mod service_manager;
mod session_settings;
mod settings;
mod shell;
mod splay;
mod sqlite_files;
mod sqlite_log;
mod stalled_commits;
mod stalled_start;
mod start;
mod stop;
mod stoppages;
mod stored_output;
mod time_zones;
mod upgrade;
mod upgrade_refused;
mod waiting;
mod watching;
mod webhook_recipes;
mod webhook_tls;
mod webhooks;
