use std::ffi::OsStr;

use super::super::when;
use crate::clock::human;
use crate::lock::Resource;
use crate::operator::history::run_of;
use crate::operator::restored;
use crate::operator::told::whose;
use crate::run::ErrandNews;
use crate::shim::Survivors;
use crate::store::{Holder, SharedStore};

/// What is shown of a program's name.
const LONGEST_COMMAND: usize = 200;

/// A program's name on one line.
pub(super) fn shown(program: &OsStr) -> String {
    let text = program.to_string_lossy();
    text.chars().map(|c| if c.is_control() { '?' } else { c }).take(LONGEST_COMMAND).collect()
}

/// Who holds a lock, since when and how long yet. What more the tables say is left out if they don't answer.
pub(super) async fn held(store: &SharedStore, resource: &Resource, holder: &Holder) -> String {
    if let Some(reason) = restore_in_progress(store, holder).await {
        return format!("cannot acquire lock {resource}: {reason}");
    }
    let by = match holder.run {
        Some(run) => run_of(store, run).await.ok().flatten().map(|row| format!("job {}, run {run}", row.job)),
        None => store.holdings().await.ok().and_then(|mut all| all.remove(&holder.token)).as_ref().map(whose),
    };
    let host = holder.owner.in_words();
    let by = by.map(|by| format!(" ({by})")).unwrap_or_default();
    format!(
        "lock {resource} is held by {host}{by}\n  since {}, {} ago; expires in {} unless renewed",
        when::people(holder.acquired_at),
        human(holder.held),
        human(holder.remaining)
    )
}

/// A database that needs or has just had a repair refuses every lock, and reports a placeholder holder with token 0.
async fn restore_in_progress(store: &SharedStore, holder: &Holder) -> Option<String> {
    if holder.token.get() != 0 {
        return None;
    }
    restored::refusal(&store.counter().await.ok()?)
}

/// What a caller is told while the command runs, or ends.
pub(in crate::cli) fn news(resource: &Resource, command: &str, news: &ErrandNews) -> String {
    let named = |survivors: &Survivors| format!("{} ({} in total)", survivors.names.join(", "), survivors.count);
    match news {
        ErrandNews::LeaseOver(reason) => format!("lost lock {resource} ({reason}); terminating {command}"),
        ErrandNews::TimedOut(timeout) => {
            format!("{command} exceeded its `timeout` of {}; terminating it", human(*timeout))
        }
        ErrandNews::LeftBehind(left) => {
            format!("terminating the processes that {command} left running: {}", named(left))
        }
        ErrandNews::Unkillable(left) => {
            format!("holding lock {resource} until the processes that survived SIGKILL exit: {}", named(left))
        }
    }
}
