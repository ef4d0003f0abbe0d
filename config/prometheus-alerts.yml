# Example Prometheus alerting rules for cronlatch. Add this file to `rule_files` and adjust the thresholds.
# See docs/events.md for the metrics.
#
# CronlatchDown assumes that the scrape job is named "cronlatch". Severity `page` needs immediate attention; `ticket`
# can wait for working hours. The `job_name` label is the name of a cronlatch job. It is empty for jobs that are not
# configured on the reporting host.
#
# If several clusters share a Prometheus or an Alertmanager, give each one's targets a `cluster` label, which every rule
# keeps. Most rules know nothing of drains and maintenance windows, so planned work needs a silence in Alertmanager.

groups:
  - name: cronlatch
    rules:
      - alert: CronlatchDown
        expr: up{job="cronlatch"} == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "The cronlatch daemon on {{ $labels.instance }} is not responding."
          description: >-
            Other hosts take over its jobs, but jobs restricted to this host do not run. Check `cronlatch hosts` on any
            host and `journalctl -u cronlatch` on this one.

      # Covers jobs that set `alert_if_no_success` and are not muted or paused. For other jobs, set a threshold on
      # time() - max by (job, cluster, job_name) (cronlatch_last_success_timestamp_seconds{job_name="backup"})
      - alert: CronlatchJobOverdue
        expr: max by (job, cluster, job_name) (cronlatch_job_problem{kind="overdue"}) == 1
        labels: { severity: page }
        annotations:
          summary: "Job {{ $labels.job_name }} has not succeeded within its `alert_if_no_success` period."
          description: >-
            List its recent runs with `cronlatch runs {{ $labels.job_name }}`, and use `cronlatch why` to explain a
            specific trigger.

      # The time comes from the database. A counter would miss a loss, because the crash that causes it also resets it.
      - alert: CronlatchRunLost
        expr: time() - max by (job, cluster, job_name) (cronlatch_last_lost_timestamp_seconds) < 15 * 60
        labels: { severity: page }
        annotations:
          summary: "A run of job {{ $labels.job_name }} was lost, and its outcome is unknown."
          description: >-
            The host died, or it stopped the run because it could not renew the lock in time. The run is not repeated
            unless the job sets `on_crash = "rerun"`. Check for partial work, then use `cronlatch rerun`.

      - alert: CronlatchLockLost
        expr: sum by (job, cluster, instance) (increase(cronlatch_lock_losses_total[15m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "A job on {{ $labels.instance }} lost its lock while it was running."
          description: >-
            The lock expired or was force-released. Run `cronlatch contention` to see its previous and current holders.

      # The problems of jobs that `cronlatch status --check` reports: failed, missed, starved, without a host, and so on.
      # Overdue jobs have their own rule. A job that an upstream failure blocks is covered by the alert for that failure.
      - alert: CronlatchJobFailing
        expr: max by (job, cluster, job_name, kind) (cronlatch_job_problem{kind!~"overdue|upstream_failed"}) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "Job {{ $labels.job_name }} has a problem: {{ $labels.kind }}."
          description: "Run `cronlatch status --check --job {{ $labels.job_name }}` to see the cause and what to do."

      - alert: CronlatchAllHostsDrained
        expr: max by (job, cluster) (cronlatch_problems{kind="all_drained"}) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "Every live cronlatch host is drained or stopping, so no runs start."
          description: "Run `cronlatch hosts undrain HOST`."

      # Covers the problems that have no rule of their own, such as a dead host. Remove it if the other rules suffice.
      - alert: CronlatchUnhealthy
        expr: max by (job, cluster) (cronlatch_health_status) > 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "The cronlatch cluster has had a problem for 30 minutes."
          description: "Run `cronlatch status --check` to list the problems and what to do."

      # With the default lock timing, running jobs survive a database outage of up to 1m 50s.
      - alert: CronlatchDatabaseAway
        expr: cronlatch_database_up == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The database is unreachable from {{ $labels.instance }}."
          description: >-
            This host cannot claim new runs, and it stops running jobs before their locks expire. Run
            `cronlatch doctor` on it to find the cause.

      - alert: CronlatchDatabaseBehind
        expr: max by (job, cluster) (cronlatch_database_behind) == 1
        labels: { severity: page }
        annotations:
          summary: "The database has lost commits, so no host is starting runs."
          description: >-
            The database was restored from a backup or deleted, or a failover lost commits. Review the output of
            `cronlatch migrate --after-restore --dry-run`, then run it again without `--dry-run`.

      # The ratio is 1 when renewals are on time. At 0, the job is stopped.
      - alert: CronlatchMarginSmall
        expr: cronlatch_lock_least_margin_ratio < 0.5
        labels: { severity: ticket }
        annotations:
          summary: >-
            Jobs on {{ $labels.instance }} came close to being stopped, with {{ $value | humanizePercentage }} of the
            lock renewal margin left.
          description: >-
            Lock renewals are late because the database or this host is slow. Run `cronlatch doctor`, or increase the
            jobs' `ttl`.

      - alert: CronlatchClockSkewed
        expr: abs(cronlatch_clock_offset_seconds) > 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The clock on {{ $labels.instance }} differs from the database by {{ $value | humanizeDuration }}."
          description: >-
            Jobs still start on time by the database clock, but they see a different system time. Check time
            synchronization, for example with `chronyc tracking`.

      - alert: CronlatchConfigInvalid
        expr: cronlatch_config_valid == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The cronlatch configuration on {{ $labels.instance }} is invalid."
          description: >-
            After a failed reload, the previous configuration stays in use. After a restart, jobs in an invalid file do
            not run. Run `cronlatch check` for details.

      - alert: CronlatchHostFull
        expr: cronlatch_waiting_triggers > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Triggers are waiting for a run slot on {{ $labels.instance }} ({{ $value }} waiting)."
          description: "Raise `max_running_jobs`, add a host, or look for long runs in `cronlatch status`."
