//! Every case in which the checker does not demand a run, a record or an alert, each with the rule that allows it.
//!
//! "Rule N" is a rule of the specification's `run-rules.md`, which `docs/internals/run-rules.md` explains in the same
//! order. "Alert rule N" is one of its `alert-rules.md`. An exemption must verify its cause in the trace and must not rely
//! on what the product recorded. Time allowed for a fault is not an exemption: `Model::is_calm` and `receiver` define
//! that.
//!
//! These cases are not conditions of a check:
//!
//! - Alert rule 4 and rule 5: a trigger that an operator or `overlap = "replace"` has cancelled, or that was wrongly
//!   declared lost, has `Verdict::Unclear`. The failure of an attempt before that may be alerted, but need not.
//! - Rule 5: a failure is also `Verdict::Unclear` if another attempt for the same time had a different outcome, as when
//!   the rerun of a success fails.
//! - `docs/guarantees.md`: `when_unreachable = "run"` gives up the database's exclusion, so the checks of overlap, tokens,
//!   `on_stop` and releases after a restart test `Job::may_run_offline` themselves.
//! - Rule 2: commands never come from the database, so no daemon can run an `on_stop` that was removed. The operator
//!   answers its alert with `locks clear`, in `Operator::answer_cleanup_alerts`.

use serde_json::Value;

use super::definition::{DAY, WEEK, parse_duration};
use super::lateness::Bound::{Certain, Possible};
use super::lateness::Subject;
use super::model::{GRACE, Model, lock_of};
use super::outcome::Outcome;
use super::receiver::job_incident;
use super::spans::Spans;
use crate::simulation::runtime::Time;
use crate::simulation::scenario::{Job, SECOND, parse_time};
use crate::simulation::trace::{Execution, NEVER, OnStop, Period, Row, State};

impl Model<'_> {
    /// Whether an owed run may end without starting.
    ///
    /// - Rule 1: it has waited for seven days.
    /// - Rule 3: `pause JOB` closes it. A window or a planned pause does so only if its chain began in that time.
    /// - Rules 1 and 2: an edit has ruled it out, or the history of its time is pruned. Both are alerted.
    /// - Rule 1, bounded queues: it follows an on-time trigger, and too many such runs are waiting. That is alerted.
    pub fn may_drop_owed_run(&self, row: &Row) -> bool {
        let from = self.request(row).map_or(row.inserted, |request| request.made.min(row.inserted));
        let (to, job) = (row.ended(), &row.job);
        row.state == "missed"
            && match row.reason.as_str() {
                "paused" => row.kind != "retry" && self.may_close_by_pause(row, from),
                "edited" if self.would_have_repeated(row) => true,
                "edited" => self.ever(job, to, to, |job| match row.kind {
                    "rerun" => job.text("on_crash") != "rerun",
                    "schedule" | "catch_up" => !row.target.is_empty() && !job.runs_everywhere(),
                    _ => false,
                }),
                "parameters" => {
                    let files = self.files(self.attempts(row)[0].created.min(from) - GRACE, to);
                    let declared = Vec::from_iter(files.map(|files| files.jobs[job].0.get("parameters")));
                    declared.iter().any(|it| *it != declared[0])
                }
                "history_pruned" => !self.scenario.files.history.is_empty(),
                "too_many" => row.kind == "after" && self.root(row).kind == "schedule" && self.has_full_queue(row),
                // A retry waits from its failure, even if a suspended host records it much later.
                _ => {
                    let failed =
                        self.attempts(row).iter().find(|it| row.kind == "retry" && it.attempt + 1 == row.attempt);
                    to - failed.map_or(from, |it| it.ended().min(from)) >= WEEK
                }
            }
    }

    /// Rule 1, a change of `run_on`: whether the host that got the run had already got its time under the other target.
    fn would_have_repeated(&self, row: &Row) -> bool {
        let is_same_time = |it: &&Row| (&it.job, it.at, &it.origin) == (&row.job, row.at, &row.origin);
        let has_run = |it: &Row| self.execution(it).is_some() && !it.is_declined() || it.state == "lost";
        self.rows().filter(is_same_time).any(|it| it.target != row.target && it.host == row.host && has_run(it))
    }

    /// Rule 1, the end of a wait: whether a run was declined, or follows a declined one and found no host. The trigger is
    /// then skipped or missed, even if it was owed. `declines` verifies that no host was left.
    pub fn has_run_out_of_hosts(&self, row: &Row) -> bool {
        let follows_decline = self.attempts(row).iter().any(|it| it.attempt + 1 == row.attempt && it.is_declined());
        row.is_declined() || follows_decline && row.reason == "no_host"
    }

    /// Whether as many older runs of its job were waiting at its end as the backlog of a job upstream may have.
    fn has_full_queue(&self, row: &Row) -> bool {
        let is_ahead = |it: &&Row| {
            (&it.job, &it.target) == (&row.job, &row.target)
                && it.at < row.at
                && it.inserted <= row.ended()
                && row.ended() - SECOND <= it.waited_until()
        };
        let ahead = self.rows().filter(is_ahead).filter(|it| !self.is_of_backfill(it)).count() as i64;
        let is_exceeded = |job: &Job| job.text("catch_up") == "all" && job.number("catch_up_max_runs", 10) <= ahead;
        let chain = Subject { model: self, job: &row.job, target: &row.target }.chain();
        chain.iter().any(|it| self.ever(it.job, row.created, row.ended(), is_exceeded))
    }

    /// Rule 1 both forbids skipping a run downstream of a late run and bounds queues. `docs/internals/run-rules.md` puts
    /// the first before the second, so such runs can pile up until their deadline of seven days.
    pub fn is_bounded_only_by_its_deadline(&self, row: &Row) -> bool {
        row.kind == "after" && self.root(row).kind == "catch_up" && self.is_owed(row)
    }

    /// Rule 1: whether a run may have become owed in a way that its record does not show. It follows a manual rerun, or
    /// a backfill has held it up.
    pub fn may_have_become_owed(&self, row: &Row) -> bool {
        let requests = &self.trace.requests;
        row.kind == "after" && requests.iter().any(|request| request.repeats == Some(row.at))
            || requests.iter().any(|request| request.is_backfill) && self.may_be_held_up(row)
    }

    /// Rule 1: whether a run or request may still wait at the end, because its job is off or `may_take` admits no host.
    pub fn has_no_host(&self, job: &str, may_take: impl Fn(&Job, &str) -> bool) -> bool {
        !self.always(job, self.now, self.now, |job| self.remaining_hosts().any(|host| may_take(job, host)))
    }

    /// Rule 3: whether this is a late run, crash rerun or retry that a blackout holds at this time.
    pub fn is_held_by_blackout(&self, row: &Row, at: Time) -> bool {
        ["catch_up", "rerun", "retry"].contains(&row.kind) && self.ever(&row.job, at, at, |job| job.is_blacked_out(at))
    }

    /// Whether the host of this attempt was cut off from its earlier decline until the trigger was rerun. The earlier attempt
    /// then counted as lost, so any host could be asked. No shared rule covers declines.
    pub fn may_be_unaware_of_decline(&self, row: &Row) -> bool {
        let Some(host) = &row.host else { return false };
        let earlier = || self.attempts(row).iter().filter(|it| it.attempt < row.attempt);
        let Some(decline) = earlier().rfind(|it| it.host == row.host).and_then(|it| self.execution(it)) else {
            return false;
        };
        let mut reruns = earlier().filter(|it| it.kind == "rerun" && decline.end < it.created);
        reruns.any(|rerun| {
            self.periods(host, State::Cut).any(|cut| cut.from <= decline.end && rerun.created <= cut.to + GRACE)
        })
    }

    /// Rule 1: whether two perishable runs of a job may wait at once, because `same_host` ties them to different hosts, or
    /// the first was held.
    pub fn may_both_wait(&self, first: &Row, second: &Row) -> bool {
        let (job, at) = (&first.job, second.created);
        let host = |row| self.upstream(row).map(|upstream| &upstream.host);
        let is_held = self.was(job, State::Held, at, at) || self.ever(job, at, at, |job| job.is_blacked_out(at));
        self.ever(job, at, at, |job| job.has("same_host")) && host(first) != host(second)
            || first.kind == "catch_up" && is_held
    }

    /// Rule 1: whether a retry may not have been in the queue at this time. It had kept the lease of the failed attempt,
    /// which can expire while its host is cut off. Only that host can requeue it.
    pub fn may_await_requeue(&self, retry: &Row, at: Time) -> bool {
        let failed = self.attempts(retry).iter().find(|it| it.attempt + 1 == retry.attempt);
        failed.and_then(|failed| self.execution(failed)).is_some_and(|process| {
            process.definition.text("retry_on") != "other_host" && !self.is_healthy(&process.host, at - GRACE, at)
        })
    }

    /// Rule 3: whether a blackout may have held a retry at this time, so that it kept no other run from starting. It is
    /// released once a daemon has seen the end of the blackout.
    pub fn may_be_held_retry(&self, retry: &Row, at: Time) -> bool {
        let holds = |(from, until)| from <= at && (at <= until + GRACE || !self.is_calm(until, at));
        self.ever(&retry.job, retry.created, at, |job| job.blackout().is_some_and(holds))
    }

    /// Alert rule 1: whether a start need not count, because its host crashed before it could record it. `late` may then
    /// follow, as for a run that never started. This only allows an alert.
    pub fn may_be_unknown_start(&self, process: &Execution) -> bool {
        let crashed_by = |time| self.was(&process.host, State::Down, process.start, time);
        let is_lost = self.trace.rows.get(&process.run).is_some_and(|row| row.state == "lost");
        crashed_by(process.start + SECOND) || is_lost && crashed_by(self.start_is_known_by(process))
    }

    /// Returns by when the cluster knows of a start. A start is recorded after a second. A host that is cut off by then can
    /// report it only once it is back, and until then nothing tells the run from one that never started. This only allows
    /// an alert.
    pub fn start_is_known_by(&self, process: &Execution) -> Time {
        let cut_off = self.during(&process.host, &[State::Cut]);
        if cut_off.touches(process.start, process.start + SECOND) {
            (Spans::always() - cut_off.shifted(0, GRACE)).next(process.start + SECOND)
        } else {
            process.start
        }
    }

    /// Rule 1 orders the runs that wait. Requests become runs in the order in which they were made, so the earlier of two
    /// can start before the other waits, although both records show the same millisecond.
    pub fn started_before_queueing_of(&self, row: &Row, other: &Row) -> bool {
        let requests = self.request(row).zip(self.request(other));
        row.claimed == Some(other.created) && requests.is_some_and(|(own, others)| own.at < others.at)
    }

    /// Alert rule 1 makes a retry or rerun due. This attempt is neither: it only records that the host of
    /// `trigger --host` has declined.
    pub fn follows_decline_of_chosen_host(&self, row: &Row) -> bool {
        let names_host =
            self.trace.requests.iter().any(|it| it.id == row.origin && it.host.is_some() && it.repeats.is_none());
        row.attempt == 2 && names_host && self.attempts(row)[0].is_declined()
    }

    /// `docs/schedules.md`: whether any host may have got a waiting run, despite a preference. In its first poll, each
    /// host asks for the held lock, so that the run keeps its place in the queue whichever host fails. The holder can end
    /// just before that request arrives.
    pub fn may_be_granted_while_queueing(&self, row: &Row) -> bool {
        let Some(claimed) = row.claimed.filter(|claimed| *claimed < row.created + 3 * SECOND / 2) else { return false };
        let just_before = (claimed - SECOND / 4).max(row.created + 1)..=claimed;
        self.rows().any(|it| {
            it.id != row.id && it.lock == row.lock && it.claimed.is_some() && just_before.contains(&it.ended())
        })
    }

    /// `docs/schedules.md`: whether any host may have got a run because another waiting run took the lock on another host
    /// just before it. A host waits anew only if a poll shows a change, and that turn can fall between two polls.
    pub fn may_be_granted_behind_waiter(&self, row: &Row) -> bool {
        let claimed = row.waited_until();
        let just_before = row.created.max(claimed - 3 * SECOND / 2)..=claimed;
        self.rows().any(|it| {
            it.host != row.host
                && lock_of(&it.lock) == lock_of(&row.lock)
                && it.created <= row.created
                && it.claimed.is_some_and(|at| just_before.contains(&at))
        })
    }

    /// Rule 3: whether `other` may be ahead of a run in their lock's queue because a window or a planned pause held the run
    /// while `other` waited. A held run leaves the queue, and joins its end in the first poll after the hold.
    pub fn may_be_held_out_of_queue(&self, row: &Row, other: &Row) -> bool {
        let from = self.earliest_queue_entry(other) - 2 * SECOND;
        !self.overrides_pause(row) && self.was(&row.job, State::Held, from, other.waited_until())
    }

    /// An owed run joins its lock's queue only when the older owed runs of its job have started. A run that is bound to
    /// one host is not in the way of the other hosts.
    fn earliest_queue_entry(&self, row: &Row) -> Time {
        let is_in_backlog = |it: &Row| {
            it.attempt == 1 && self.is_owed(it) && self.request(it).is_none_or(|request| request.host.is_none())
        };
        let is_ahead = |it: &&Row| {
            (&it.job, &it.target, it.kind) == (&row.job, &row.target, row.kind)
                && it.at < row.at
                && it.inserted <= row.inserted
                && it.kind != "after"
                && is_in_backlog(it)
                && is_in_backlog(row)
        };
        let claims = self.rows().filter(is_ahead).filter_map(|it| it.claimed);
        claims.filter(|at| *at < row.waited_until()).fold(row.inserted, Time::max)
    }

    /// Alert rule 4: whether the trigger's last process declined it, and this attempt never started. If that happens in a
    /// pause, the problem remains when the pause ends, and may then be reported.
    pub fn was_left_without_host(&self, row: &Row) -> bool {
        let last = self.attempts(row).iter().rev().find_map(|it| self.execution(it));
        self.execution(row).is_none() && last.is_some_and(|process| process.declined())
    }

    /// Alert rule 5: whether a success does not end the problem of an `on_stop_failed` alert about this run. An offline run
    /// starts although the `on_stop` is still owed.
    pub fn succeeded_before_cleanup(&self, success: &Row, run: &str) -> bool {
        self.may_be_offline_run(success) && success.ended() < self.cleaned_at(run, |_| true)
    }

    /// `docs/jobs.md`: whether another host may run this `on_stop` despite `on_lease_lost = "continue"`. The run's own host
    /// has already failed at it, so the run has been stopped and no longer continues.
    pub fn has_tried_own_cleanup(&self, stop: &OnStop) -> bool {
        self.stops(&stop.process.run)
            .any(|it| !it.is_foreign() && !it.succeeded() && it.process.end <= stop.process.start)
    }

    /// Rule 3: whether a pause may close an owed, late or downstream run that has waited since `from`.
    pub fn may_close_by_pause(&self, row: &Row, from: Time) -> bool {
        let from = self.upstream(row).map_or(from, |upstream| upstream.ended().min(from));
        let mut windows = self.periods(&row.job, State::Held).filter(|it| it.from <= row.ended() && from <= it.to);
        self.was(&row.job, State::Closed, from, row.ended())
            || row.kind == "after" && windows.any(|window| window.from <= self.root(row).at)
    }

    /// Rule 1: whether a trigger may not have started without a backfill either. Something else was in its way, or would
    /// have been: a trigger that the backfill holds up, if it takes as long as a run of its job has taken.
    pub fn is_blocked_without_backfill(&self, row: &Row) -> bool {
        let at = row.ended();
        let would_still_run = |rival: &Row| {
            let mut runs = self.rows().filter(|it| it.job == rival.job && it.ended() <= at);
            runs.any(|it| it.ended() - it.waited_until() + SECOND >= at - rival.created)
        };
        let is_rival = |it: &&Row| {
            let shares_lock = it.job == row.job || lock_of(&it.lock) == lock_of(&row.lock);
            shares_lock && it.id != row.id && it.created <= at && at <= it.ended() && !self.is_of_backfill(it)
        };
        self.may_wait_for_cleanup(row, at, at)
            || self
                .rows()
                .filter(is_rival)
                .any(|it| it.waited_until() <= at || it.kind == "retry" || would_still_run(it))
    }

    /// Rule 8: whether a miss for this reason needs no alert, because the user's own setting caused it. `history` verifies
    /// each of these reasons.
    pub fn is_excused_miss(&self, reason: &str) -> bool {
        ["paused", "blackout", "superseded", "disabled"].contains(&reason)
    }

    /// Rule 8: whether the record of a due time may still be to come. A blackout, with a pause that it overlaps, is
    /// recorded once a time follows it. That is not before its end, and `dst_fold` can delay it by an hour and a daily
    /// schedule by a day. A time that no host is eligible for can still catch up, and `late` alerts meanwhile.
    pub fn is_recorded_later(&self, name: &str, time: Time) -> bool {
        self.ever(name, self.now, self.now, |job| {
            let is_followed = |from: Time| {
                job.times(from, self.now.min(from + 600 * SECOND)).iter().any(|it| !job.is_blacked_out(*it))
            };
            let is_slow = job.has("dst_fold") || job.duration("every") == Some(DAY);
            is_slow
                && job.blackout().is_some_and(|(from, _)| !is_followed(from))
                && (job.is_blacked_out(time) || self.was(name, State::Paused, time, time + job.splay()))
                || job.is_blacked_out(time) && job.is_blacked_out(self.now)
                || !self.remaining_hosts().any(|host| self.admits(job, host))
        })
    }

    /// Alert rule 4: whether a due time needs no record, because the job was disabled, or is still missing, and nothing
    /// shows that a host had to claim the time before that.
    pub fn is_switched_off_before_record(&self, name: &str, time: Time) -> bool {
        let is_switched_off = self.ever(name, time, self.now, |job| job.0.get("enabled") == Some(&Value::Bool(false)))
            || !self.always(name, self.now, self.now, |_| true);
        let had_to_be_claimed = |job: &Job| {
            let (from, to) = (time - GRACE, time + job.splay() + GRACE);
            self.stable(name, from, to).is_some()
                && self.hosts().all(|host| self.has_room(host, from, to))
                && self.hosts().any(|host| self.admits(job, host))
                && !job.is_blacked_out(time)
                && !self.was(name, State::Paused, time, to)
        };
        is_switched_off && !self.stable(name, time, time).is_some_and(had_to_be_claimed)
    }

    /// Rule 3: whether a run that was requested with `--even-if-paused` may have been in progress during this time.
    pub fn may_start_in_pause(&self, job: &str, during: std::ops::Range<Time>) -> bool {
        self.rows().any(|row| {
            row.job == job && self.overrides_pause(row) && row.created <= during.end && during.start <= row.ended()
        })
    }

    /// "Running without the database" in `docs/schedules.md`: whether a host may have run the job during this time
    /// without knowing of pauses, drains, queues or other hosts' records.
    pub fn may_have_run_offline(&self, job: &Job, from: Time, to: Time) -> bool {
        job.may_run_offline() && !self.is_calm(from, to)
    }

    /// `docs/guarantees.md`: whether a run may have been continuing without its lock at this time, as its job allows.
    pub fn may_have_outlived_lease(&self, process: &Execution, at: Time) -> bool {
        process.definition.may_outlive_lease() && !self.is_healthy(&process.host, process.start, at)
    }

    /// See [`Self::may_have_run_offline`].
    pub fn may_be_offline_run(&self, row: &Row) -> bool {
        self.execution(row).is_some_and(|it| self.may_have_run_offline(&it.definition, row.at.min(it.start), it.start))
    }

    /// Alert rule 3: whether a host's own copy needs no record for this time, because the host has left, was forgotten or
    /// is no longer eligible. Pruning forgets a host that is absent for longer than both `keep` and a week.
    pub fn has_no_copy(&self, name: &str, host: &str, time: Time) -> bool {
        let keep = self.scenario.files.history.get("keep").and_then(parse_duration).unwrap_or(90 * DAY);
        let mut absences = self.periods(host, State::Suspended).chain(self.periods(host, State::Down));
        absences.any(|it| it.to - it.from > keep.max(WEEK) && it.to >= time)
            || self.was(host, State::Forgotten, time, self.now)
            || self.has_left(host)
            || !self.always(name, time, self.now, |job| self.admits(job, host))
    }

    /// Whether a run needs no retry or crash rerun although its job has some left.
    ///
    /// - Rule 1: an operator or `overlap = "replace"` has cancelled it.
    /// - "Running without the database" in `docs/schedules.md`: it may have been an offline run.
    pub fn may_end_trigger(&self, attempts: &[&Row]) -> bool {
        let (first, last) = (attempts[0], attempts[attempts.len() - 1]);
        let ever = |condition: fn(&Job) -> bool| self.ever(&last.job, first.created - GRACE, last.ended(), condition);
        // The end of a run can be recorded late.
        let is_newer = |it: &Row| {
            it.job == last.job
                && (it.at > last.at || it.at == last.at && it.origin != last.origin)
                && (it.created <= last.ended() + SECOND || !self.is_calm(last.ended(), it.created))
        };
        attempts.iter().any(|row| self.was_cancelled(row))
            || ever(|job| job.text("overlap") == "replace") && self.rows().any(is_newer)
            || ever(Job::may_run_offline) && !self.is_calm(first.created, last.ended())
    }

    /// Rule 5: whether one alert may stand for the series of failures before and after a success. In an outage, the success
    /// can be recorded after the later failures. It then sends no recovery, and the alert stays open.
    pub fn may_merge_series(&self, success_ended: Time) -> bool {
        !self.is_calm(success_ended, success_ended + GRACE)
    }

    /// Rule 5: whether a failure needs no alert of its own, because it may have been recorded after the alert about a later
    /// time's failure. That can happen if both ended in one outage.
    pub fn may_be_recorded_after(&self, earlier: &Outcome<'_>, later: &Row) -> bool {
        let host = later.host.as_deref().unwrap_or_default();
        let covers_both = |cut: &Period| cut.from <= earlier.ended && later.ended() <= cut.to;
        earlier.time < later.at && self.periods(host, State::Cut).any(covers_both)
    }

    /// Alert rule 5: whether a problem arose in a mute, and the alert at its end has the `other` event. A
    /// failure and `overdue` share one incident, which is sent once when the mute ends.
    pub fn is_replaced_in_mute(&self, subject: Subject<'_>, arose: Time, other: &str) -> bool {
        let incident = job_incident(subject.job, subject.target);
        self.periods(subject.job, State::Muted).filter(|mute| (mute.from - GRACE..=mute.to).contains(&arose)).any(
            |mute| {
                let first = self.alerts().find(|alert| alert.incident == incident && alert.received >= mute.to);
                first.is_some_and(|alert| {
                    alert.event == other && self.decided_after(&alert) <= mute.to + self.time_to_notice()
                })
            },
        )
    }

    /// Alert rule 4: whether a series of failures needs no alert, because it ended during a mute or its host was forgotten.
    pub fn is_withheld(&self, subject: Subject<'_>, failed: std::ops::Range<Time>, series_end: Time) -> bool {
        self.was(subject.job, State::Muted, series_end - self.time_to_notice(), series_end)
            && self.during(subject.job, &[State::Muted]).touches(failed.end - SECOND, failed.end + GRACE)
            || self.was(subject.target, State::Forgotten, failed.start, failed.end + GRACE)
    }

    /// How many entries the activity log may have for one kind of change of a job. No rule demands exactly one for each
    /// edit: a host can load an edit after another has loaded the next one, and then truly changes the definition again.
    /// So does a host with an older file while no daemon has a newer one, and once more when it catches up. After a
    /// suspension, no other daemon counts as live until its next heartbeat. The older files of a new host cannot be told
    /// from a rollback that replaces the hosts.
    pub fn allowed_change_entries(&self) -> usize {
        let edits = self.trace.versions.len() - 1;
        let loads = || {
            self.trace.periods.iter().filter_map(|it| match it.state {
                State::Loaded(version) => Some((version, it)),
                _ => None,
            })
        };
        let is_left_alone = |(version, older): &(usize, &Period)| {
            let newer = || loads().filter(|(other, _)| other > version).map(|(_, period)| period);
            let has_newer = |time: Time| newer().any(|it| it.from <= time && time < it.to);
            let was_just = |state| self.was(&older.of, state, older.from - SECOND, older.from);
            newer().any(|it| it.to < older.to && !has_newer(it.to.max(older.from)))
                || has_newer(older.from) && (was_just(State::Suspended) || was_just(State::Forgotten))
        };
        let rollbacks = loads().filter(is_left_alone).count();
        2 * rollbacks + if edits > 1 { edits * self.scenario.hosts.len() } else { edits }
    }

    /// Rule 4: whether the host's own definition of a job rules the host out. It then gets no copy of the job, even while
    /// the definitions on other hosts still admit it.
    pub fn has_excluded_itself(&self, host: &str, job: &str, at: Time) -> bool {
        self.trace.periods.iter().filter(|it| it.of == host && (it.from..=it.to).contains(&at)).any(|period| {
            let State::Loaded(version) = period.state else { return false };
            self.trace.versions[version].1.jobs.get(job).is_some_and(|own| !self.admits(own, host))
        })
    }

    /// Rule 1: whether a slow host may have held the lock for this run at this time, with a grant that reached it only
    /// after the run's deadline. The host then requeues the run, which leaves no record of the claim.
    pub fn may_be_granted_too_late(&self, row: &Row, at: Time) -> bool {
        // A late run waits only until the next time of its job.
        let is_next = |it: &Row| it.job == row.job && it.kind == "schedule" && (row.inserted..=at).contains(&it.at);
        let is_overtaken = row.kind == "catch_up" && self.rows().any(is_next);
        let is_too_late = |job: &Job| {
            let is = |host, state| self.was(host, state, at, at);
            let is_slow = |host| self.may_take(job, row, host) && is(host, State::Degraded) && !is(host, State::Down);
            (is_overtaken || row.created + job.start_deadline() <= at) && self.hosts().any(is_slow)
        };
        at <= row.waited_until() && !self.is_owed(row) && self.ever(&row.job, at, at, is_too_late)
    }
}

impl Row {
    /// Rule 1: whether its wait had reached `wait_for` at this time, and only the decision about that was still to come.
    /// The run is then skipped, or gets `start_deadline` once more if the lock has become free.
    pub fn has_just_timed_out(&self, job: &Job, at: Time) -> bool {
        let limit = self.created + job.wait_for();
        let is_undecided = at <= limit + SECOND || self.reason == "wait_timed_out" && self.ended() <= at + SECOND;
        limit <= at && is_undecided
    }
}

impl Execution {
    /// Alert rule 1: the latest time from which this counts as a start. An attempt that may yet decline counts once it has
    /// lasted a minute, and the next check can take another. This only allows an alert.
    pub fn counts_as_start_by(&self) -> Time {
        if self.definition.has("decline_codes") { self.end.min(self.start + 120 * SECOND) } else { self.start }
    }
}

impl Subject<'_> {
    /// Alert rule 3: when a new or forgotten host cannot learn that it has a copy of the job, because the job's file is
    /// invalid. The host sends `config_invalid` instead.
    pub fn unknown_to_new_host(&self) -> Spans {
        self.when(Possible, |job| !self.target.is_empty() && job.has("_invalid"))
    }

    /// Alert rule 3: the absences of a copy's host that certainly do not count toward a due time's limit. `host_down`
    /// replaces `late` only if the host is away when the copy could be late. A shorter absence is no excuse of alert rule 4.
    /// This only allows an alert.
    pub fn lasting_absences(&self, waiting: &Spans) -> Spans {
        let limit = |job: &Job| job.late_after().min(job.start_deadline() + job.splay());
        let first_check =
            waiting.next(0) + self.model.definitions(self.job).map(|(_, _, job)| limit(job)).min().unwrap();
        let is_over_in_time = |(_, to): &(Time, Time)| *to < first_check;
        self.left_to_host_down(Certain).iter().filter(|absence| !is_over_in_time(absence)).collect()
    }

    /// Alert rule 1: whether a run may count as a holder of `lock`, because both its job and this one have exchanged the
    /// run's lock for that one. A renamed lock is still the job's lock on the hosts that have not reloaded.
    pub fn may_hold_under_other_name(&self, row: &Row, lock: &str) -> bool {
        let model = self.model;
        model.ever(&row.job, row.created, model.now, |job| job.lock_for(&row.target) == lock)
            && model.definitions(self.job).any(|(from, _, job)| {
                job.lock_for(self.target) == lock_of(&row.lock)
                    && model.ever(self.job, from, model.now, |later| later.lock_for(self.target) == lock)
            })
    }

    /// Alert rule 4: when an expected drain covered the only host on which `same_host` lets unfinished work run.
    pub fn required_host_drained(&self) -> Spans {
        let (model, upstream) = (self.model, self.model.scenario.files.jobs[self.job].list("after"));
        let tied = self.when(Possible, |job| job.has("same_host"));
        if tied.iter().next().is_none() {
            return tied;
        }
        let successes = || model.rows().filter(|row| row.state == "succeeded");
        let drained = |cause: &Row| {
            let done = successes().find(|row| row.origin == cause.id && row.job == self.job).map_or(NEVER, Row::ended);
            model.during(cause.host.as_deref().unwrap(), &[State::DrainExpected]) & Spans::between(cause.ended(), done)
        };
        tied & successes().filter(|row| upstream.contains(&row.job.as_str())).map(drained).collect::<Spans>()
    }

    /// Alert rule 6: whether a miss of a job with `catch_up = "latest"` needs no alert, because it may be due to an outage
    /// and the job is due again in time. `docs/alerts.md` counts one host without the database as an outage.
    pub fn is_missed_in_an_outage(&self, failure: &Outcome<'_>) -> bool {
        let Outcome { time, ended, run, .. } = *failure;
        let model = self.model;
        let is_in_outage = |job: &Job| {
            let until = time + job.splay() + job.start_deadline();
            let is_affected = |times: Spans| times.shifted(-model.heartbeat(), GRACE).touches(time, until);
            self.eligible_hosts(job).any(|host| is_affected(model.during(host, &[State::Cut, State::Degraded])))
                || self.eligible_hosts(job).all(|host| is_affected(model.impaired(host)))
        };
        model
            .trace
            .rows
            .get(run)
            .is_none_or(|row| row.state == "missed" && row.origin == "schedule" && row.attempt == 1)
            && model.ever(self.job, time, ended + GRACE, |job| job.resumes_after(time) && is_in_outage(job))
    }

    /// Alert rule 6: whether a later time may have run instead of a missed one before the miss could be reported.
    pub fn is_replaced_before_report(&self, failure: &Outcome<'_>) -> bool {
        let (model, Outcome { time, ended, run, .. }) = (self.model, *failure);
        let reportable_at = model.hosts().map(|host| model.connected(host)).collect::<Spans>().next(ended + SECOND);
        let is_replacement = |row: &Row| {
            (row.job.as_str(), row.target.as_str(), row.state) == (self.job, self.target, "succeeded")
                && row.at > time
                && (ended..=reportable_at).contains(&row.ended())
        };
        model.trace.rows.get(run).is_none_or(|row| row.state == "missed" && row.origin == "schedule")
            && model.ever(self.job, ended, ended, |job| matches!(job.text("catch_up"), "" | "latest"))
            && model.rows().any(is_replacement)
    }

    /// Alert rule 6: the part of such an outage that precedes its last missed time, and in which no daemon could report
    /// the job. It does not make a job late that is about to resume.
    pub fn before_resuming(&self) -> Spans {
        let outcomes = self.model.outcomes(self.job, self.target);
        let misses = Vec::from_iter(outcomes.iter().filter(|it| self.is_missed_in_an_outage(it)).map(|it| it.time));
        let unwatched = Spans::always() - self.model.watched();
        let until_miss =
            |(from, to)| misses.iter().filter(move |at| (from..to).contains(*at)).map(move |at| (from, *at));
        unwatched.iter().flat_map(until_miss).collect()
    }

    /// Alert rule 4: whether an expected drain caused a miss. It alerts as `late` or `overdue` instead, if the job does
    /// not run again in time.
    pub fn is_missed_in_a_drain(&self, failure: &Outcome<'_>) -> bool {
        let (model, Outcome { time, ended, run, .. }) = (self.model, *failure);
        model.trace.rows.get(run).is_none_or(|row| row.state == "missed")
            && self.drained(Possible).touches(time, ended)
            && model.ever(self.job, time, ended, |job| job.late_after() != NEVER || job.has("alert_if_no_success"))
    }
}

impl Job {
    /// `docs/guarantees.md`: whether the user has accepted that a run may overlap with the next holder of its lock.
    pub fn may_outlive_lease(&self) -> bool {
        self.text("on_lease_lost") == "continue" || self.may_run_offline()
    }
}

/// Rule 5: whether a second recovery may follow this one. A late recovery from failures does not end the overdue alert
/// before it, if that is about the time since the same success.
pub fn leaves_overdue_open(recovery: &Value, earlier: &Value) -> bool {
    let time = |field: &Value| field.as_str().map(parse_time);
    time(&recovery["finished_at"]).zip(time(&earlier["silent_since"])).is_some_and(|(success, since)| success <= since)
}
