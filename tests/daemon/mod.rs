//! What a daemon promises, held by the real binary as processes, with real signals, on real databases.
//!
//! One file a promise. Jobs write to a ledger what they do; the tables are read by SQL of the tests'
//! own. `tests/fleet.rs` is the long run of three daemons.

pub mod accounting;
mod ahead;
mod alone;
mod by_hand;
mod cancel;
mod catch_up;
mod cgroup;
mod clock;
mod commands;
mod crash;
mod cut_off;
mod disagreement;
mod drains;
mod exhausted;
mod following;
mod forced_release;
mod full;
mod held_start;
mod in_the_terminal;
pub mod jobs;
mod last_words;
mod lease;
mod listening;
mod logging;
mod logs;
mod manager;
mod notices;
mod outage;
mod output;
mod overlap;
mod panics;
mod pausing;
mod pinging;
mod placement;
mod planned;
mod processes;
mod reload;
mod replace;
mod replies;
mod rerun;
mod restore;
mod retrying;
mod silence;
mod splay;
mod start;
mod steps;
mod stop;
mod trees;
mod upgrade;
mod upgrade_refused;
mod watching;
mod wear;
