//! Named SQL conditions, for the statements of both databases.
//!
//! They are macros because most statements are constants, built with `concat!`. Each takes the alias of the row that it
//! tests, and expands to plain SQL, so a query plan is the same as with the condition written out.
//!
//! Stored functions, views and triggers are defined by migrations and have their own copies. If the meaning of a
//! condition changes, search the `.sql` files below `src/store` for its columns. When you edit a PostgreSQL
//! function for another reason, replace its copy with a call of a SQL function named after the macro.

/// Whether the job in a row of `jobs` or `cronlatch_job_pauses` is paused at the time `$now`. The flag alone does not
/// tell, because it stays set when a pause reaches its end time.
///
/// Only the view includes a planned pause that has begun but that no daemon has applied yet.
macro_rules! paused_now {
    ($job:literal, $now:literal) => {
        concat!("(", $job, ".paused AND (", $job, ".paused_until IS NULL OR ", $job, ".paused_until > ", $now, "))")
    };
}

/// Whether the daemon in a row of `hosts` has a recent heartbeat. The first argument is `postgres` or `sqlite`, which
/// gives a literal, or a [`Dialect`](super::backend::Dialect).
#[rustfmt::skip]
macro_rules! host_is_live {
    (postgres, $host:literal) => {
        concat!("(", $host, ".seen_at > cronlatch_now() - ", $host, ".stale_after_ms * interval '1 millisecond')")
    };
    (sqlite, $host:literal) => {
        concat!("(", $host, ".seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now),
    (-", $host, ".stale_after_ms / 1000.0) || ' seconds'))")
    };
    ($dialect:expr, $host:literal) => {
        $dialect.pick(host_is_live!(postgres, $host), host_is_live!(sqlite, $host))
    };
}

/// The `digest` that marks a row of `job_progress` as retired.
macro_rules! retired_digest {
    () => {
        "''"
    };
}

/// Whether a row of `job_progress` is retired: its job was removed, or no longer has triggers for this target. The row
/// stays so that its triggers cannot be claimed again, but catch-up, health and listings ignore it.
macro_rules! watermark_is_retired {
    ($progress:literal) => {
        concat!($progress, ".digest = ", retired_digest!())
    };
}

/// The opposite of `watermark_is_retired!`.
macro_rules! watermark_is_active {
    ($progress:literal) => {
        concat!($progress, ".digest <> ", retired_digest!())
    };
}

/// Whether the job named `$job` has an active watermark for any target, which means that it has not been removed.
#[rustfmt::skip]
macro_rules! job_is_active {
    ($job:literal) => {
        concat!("EXISTS (SELECT 1 FROM job_progress p WHERE p.job = ", $job, " AND ", watermark_is_active!("p"), ")")
    };
}

/// Whether a run of `$job` for `$target` under `$lock` must not be active together with `o`, a row of `runs` or
/// `cleanups` of the same job. This is for SQLite; PostgreSQL has `cronlatch_excludes`.
///
/// Only the copies of two hosts can run together, and only if neither is a former copy. That is one which started after
/// `run_on` had become `"one"`, and so has kept its target but has the shared lock.
///
/// A copy with `lock_scope = "cluster"` has a shared lock too, and a run does not record which kind it is. The latest
/// daemon of its host that has the job decides. If there is none, it is enough that any recent definition has that
/// setting. A reload of that host to or from `lock_scope = "cluster"` therefore also applies to a copy in progress.
#[rustfmt::skip]
macro_rules! excludes {
    ($job:literal, $target:literal, $lock:literal) => {
        concat!("(o.target IN (", $target, ", '') OR ", $target, " = '' OR EXISTS (
    SELECT 1 FROM (SELECT ", $target, " AS target, ", $lock, " AS lock UNION ALL SELECT o.target, o.resource) AS copy
    WHERE NOT instr(copy.lock || '#', '@' || copy.target || '#')
      AND EXISTS (SELECT 1 FROM job_progress WHERE job = ", $job, " AND target = '')
      AND NOT EXISTS (
          SELECT 1 FROM job_policies p WHERE p.job = ", $job, " AND p.cluster_lock AND p.digest = coalesce((
              SELECT d.digest FROM hosts h CROSS JOIN job_definitions d ON d.instance = h.instance AND d.job = p.job
              WHERE h.name = copy.target AND h.started_at <= (SELECT now FROM cronlatch_now)
              ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest))))")
    };
}

/// Whether a later daemon has started on the host of this row of `hosts` since the row's last heartbeat. A start after
/// `$now` came from a wrong clock and does not count.
///
/// A crash loop leaves thousands of rows of one name. `max` reads the index, where PostgreSQL would scan for `EXISTS`.
#[rustfmt::skip]
macro_rules! host_has_restarted {
    ($host:literal) => {
        host_has_restarted!($host, "cronlatch_now()")
    };
    ($host:literal, $now:literal) => {
        concat!("coalesce(", $host, ".seen_at <= (SELECT max(n.started_at) FROM hosts n
    WHERE n.name = ", $host, ".name AND n.instance <> ", $host, ".instance AND n.started_at <= ", $now, "), false)")
    };
}

/// Whether the hold `h` is that of an HTTP client with a label, which is then its `command`. Only the owners of daemons
/// and commands have a secret part.
macro_rules! has_label {
    () => {
        "h.made_by = 'http' AND h.secret_owner IS NULL AND h.command <> h.owner"
    };
}

/// The host of the run `b` that blocked the run `r`, or the label of the HTTP client that did. A repeated acquisition
/// moves the start of a hold forward, so the hold is the first one since the time that the run recorded.
#[rustfmt::skip]
macro_rules! blocker_host {
    () => {
        concat!("CASE WHEN r.blocked_by IS NOT NULL OR r.held_since IS NULL THEN b.host ELSE (
    SELECT CASE WHEN h.owner = r.held_by AND ", has_label!(), " THEN h.command END FROM holds h
    WHERE h.resource = r.held_lock AND h.acquired_at >= r.held_since ORDER BY h.resource, h.acquired_at LIMIT 1) END")
    };
}

/// When the run `r` was created or, if it was blocked, when it could first have started. That is after its retry delay or
/// catch-up spacing, unless its claim has moved `not_before`. The runs of a backlog are created together, and each could
/// have started at about the time when its blocker came between it and the run before it.
macro_rules! wait_began_at {
    () => {
        "CASE WHEN r.held_since IS NULL THEN r.created_at
     WHEN r.not_before > r.created_at AND coalesce(r.not_before < r.claimed_at, true)
          AND (r.not_before > r.held_since OR NOT r.backlog) THEN r.not_before
     WHEN r.backlog AND r.trigger <> 'schedule' AND r.held_since > r.created_at THEN r.held_since
     ELSE r.created_at END"
    };
}
