//! Counts the work that simulated statements cause: buffers on PostgreSQL, and steps of the virtual machine on SQLite.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use sqlx::SqliteConnection;

use super::{POSTGRES, block_on};

/// SQLite reports its progress after this many steps.
const STEPS_PER_REPORT: i32 = 10;

static STEPS: AtomicI64 = AtomicI64::new(0);

/// `None` until the meter is started.
static METER: Mutex<Option<Meter>> = Mutex::new(None);

struct Meter {
    reading: i64,
    costs: BTreeMap<&'static str, Cost>,
}

/// The work of one operation.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub statements: i64,
    pub total: i64,
}

/// Call it before opening a store. On PostgreSQL, the database needs the extension `pg_stat_statements`.
pub(crate) fn start() {
    *METER.lock() = Some(Meter { reading: read(), costs: BTreeMap::new() });
}

/// Returns the cost of each operation since the last call.
pub(crate) fn take() -> BTreeMap<&'static str, Cost> {
    std::mem::take(&mut METER.lock().as_mut().expect("the meter was started").costs)
}

pub(in crate::store) async fn count_steps(mut connection: SqliteConnection) -> SqliteConnection {
    if METER.lock().is_some() {
        connection.lock_handle().await.unwrap().set_progress_handler(STEPS_PER_REPORT, || {
            STEPS.fetch_add(STEPS_PER_REPORT.into(), Ordering::Relaxed);
            true
        });
    }
    connection
}

/// Attributes the work since the last statement to `operation`. Simulated statements run one at a time.
pub(super) fn charge(operation: &'static str) {
    if let Some(meter) = &mut *METER.lock() {
        let (reading, cost) = (read(), meter.costs.entry(operation).or_default());
        cost.total += reading - std::mem::replace(&mut meter.reading, reading);
        cost.statements += 1;
    }
}

fn read() -> i64 {
    const BUFFERS: &str = "
SELECT coalesce(sum(shared_blks_hit + shared_blks_read), 0)::bigint FROM pg_stat_statements(false)
WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database())";
    match POSTGRES.get() {
        Some(clock) => block_on(sqlx::query_scalar(BUFFERS).fetch_one(&mut *clock.connection.lock())).unwrap(),
        None => STEPS.load(Ordering::Relaxed),
    }
}
