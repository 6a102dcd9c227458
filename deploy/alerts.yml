# Prometheus alert rules for the members' --metrics endpoints. Scrape each cluster as its own job,
# with a name that starts with "squall". SquallQueueTaskWaiting needs the queue's client ports as
# well, in a job whose name does not start with "squall".
groups:
  - name: squall
    rules:
      - alert: SquallMemberDown
        expr: up{job=~"squall.*"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond"

      # Members that are down count as not ready, because they still have an `up` series.
      - alert: SquallMajorityLost
        expr: >-
          2 * sum by (job) (squall_ready or 0 * up{job=~"squall.*"})
            <= count by (job) (up{job=~"squall.*"})
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "At most half of the members of {{ $labels.job }} can serve requests"

      - alert: SquallMemberNotReady
        expr: squall_ready == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has no leader, or is recovering"

      # The member lacks entries that another one had committed a minute ago.
      - alert: SquallMemberLagging
        expr: squall_applied < on (job) group_left max by (job) (squall_commit offset 1m)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is more than a minute behind"

      # Leaders report this, so it also covers `store`, and followers that are down.
      - alert: SquallFollowerLagging
        expr: sum by (job, follower) (squall_follower_lag_entries) > 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.follower }} of {{ $labels.job }} lacks {{ $value }} committed entries"

      - alert: SquallReplicasDiverged
        expr: squall_diverged == 1
        labels: { severity: critical }
        annotations:
          summary: "The state of {{ $labels.instance }} differs from that of other members"

      # An unknown figure is -1, so it fires too.
      - alert: SquallFilesRedundancyLow
        expr: min by (job) (squall_files_disks_may_fail) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Another failed disk in {{ $labels.job }} may lose files"

      - alert: SquallFilesLost
        expr: max by (job) (squall_files_lost_extents) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has unreadable files; /_squall/status names them"

      - alert: SquallDiskFull
        expr: squall_disk_available_bytes < 0.1 * squall_disk_size_bytes
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "The data disk of {{ $labels.instance }} is more than 90% full"

      - alert: SquallMemoryHigh
        expr: process_resident_memory_bytes > 2 * squall_memory_limit_bytes
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses more than twice its --max-memory"

      - alert: SquallQueueTaskWaiting
        expr: max by (job) (squall_queue_oldest_ready_age_seconds) > 600
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A task in {{ $labels.job }} has waited more than ten minutes for a worker"
