# Alert rules for Prometheus; see docs/monitoring.md. The label "job" is Prometheus' own: it stands
# for one service with all its replicas. The jobs of the scheduler are in "quorumlock_job_name".
groups:
  - name: quorumlock
    rules:
      # A run by hand is known only to the replica that made it. The rule reads its own last value, so
      # that such a success outlives that replica.
      - record: job:quorumlock_job_last_success_time_seconds:max
        expr: |
          max by (job, quorumlock_job_name) (
            quorumlock_job_last_success_time_seconds
            or last_over_time(job:quorumlock_job_last_success_time_seconds:max[1h])
          )
          and on (job, quorumlock_job_name) quorumlock_job_failures

      # All replicas read the same record. One that is cut off keeps its last figures, so it is left
      # out when another has read two minutes later. So is a job that was since mended by hand.
      - record: job:quorumlock_job_failures:max
        expr: |
          max by (job, quorumlock_job_name) (
            quorumlock_job_failures
            unless on (job, instance) (
              quorumlock_history_read_time_seconds + 120
              < on (job) group_left max by (job) (quorumlock_history_read_time_seconds)
            )
          )
          unless (
            job:quorumlock_job_last_success_time_seconds:max
            > max by (job, quorumlock_job_name) (quorumlock_job_last_failure_time_seconds)
          )

      # The view of the replica that gets the most votes: that another is cut off is not the nodes'
      # fault. The inner max counts a node once if OpenTelemetry reports it, too.
      - record: job:quorumlock_node_votes:max_sum
        expr: |
          max by (job) (
            sum by (job, instance) (max by (job, instance, server_address) (quorumlock_node_votes))
          )

      # "unless", so that it also holds for a job that has no next tick.
      - alert: JobNeedsAHand
        expr: |
          job:quorumlock_job_failures:max > 0
          unless on (job, quorumlock_job_name) quorumlock_job_next_time_seconds - time() <= 3600
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.quorumlock_job_name }} did not succeed and has no tick within the next hour"

      # Two failures are enough if a run takes so long that the third is hours away.
      - alert: JobKeepsFailing
        expr: |
          job:quorumlock_job_failures:max >= 3
          or (
            job:quorumlock_job_failures:max == 2
            and on (job, quorumlock_job_name) quorumlock_job_last_duration_seconds > 1800
          )
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.quorumlock_job_name }} has not succeeded for {{ $value }} ticks in a row"

      # Ticks behind a run that hangs are skipped, or with OverlapAllow hang too, and these are no
      # failures. The part after "or" is for a manual run, which only its own replica knows of. A job
      # that is only slower than its interval still succeeds now and then: it gets an hour, or twice
      # the duration of its last run if that succeeded.
      - alert: JobIsStuck
        expr: |
          (
            max by (job, quorumlock_job_name) (
              quorumlock_job_ticks_behind
              and on (job, instance) time() - quorumlock_history_read_time_seconds < 300
            ) > 0
            or (
              max by (job, quorumlock_job_name) (quorumlock_job_skipped) > 0
              and on (job, quorumlock_job_name) quorumlock_job_running == 1
            )
          )
          unless on (job, quorumlock_job_name) changes(quorumlock_job_last_success_time_seconds[5m]) > 0
          unless on (job, quorumlock_job_name) (
            time() - quorumlock_job_last_success_time_seconds
              < clamp_min(2 * quorumlock_job_last_duration_seconds - 3600, 300)
            and quorumlock_job_failures == 0
          )
        for: 1h
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.quorumlock_job_name }} has ticks behind a run that does not end"

      - alert: NoQuorum
        expr: job:quorumlock_node_votes:max_sum < max by (job) (quorumlock_quorum_size)
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "Nodes that vote: {{ $value }}. There are no locks, and ticks are missed"

      # The second line keeps it quiet for one or two healthy nodes, which never have one to spare.
      - alert: NoNodeToSpare
        expr: |
          job:quorumlock_node_votes:max_sum == max by (job) (quorumlock_quorum_size)
          and on (job) max by (job, server_address) (quorumlock_node_votes) == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "If one more node fails, there are no locks and no ticks"

      # The first part names a service that has reported within a day. The second has no end, but
      # holds only if no service reports at all.
      - alert: NobodySchedules
        expr: |
          (
            max by (job) (max_over_time(quorumlock_quorum_size[1d]))
            unless on (job) quorumlock_quorum_size
          )
          or absent_over_time(quorumlock_quorum_size[1d])
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "No replica reports, so jobs may not be running"

      # Needs package otelquorumlock. A lost run lock shows as a failure of its job.
      - alert: LocksLost
        expr: sum by (job) (increase(quorumlock_lock_lost_total{quorumlock_lock_kind="user"}[10m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "Locks ended while work went on"
