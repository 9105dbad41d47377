# Alert rules for Prometheus: list this file under `rule_files` in prometheus.yml. docs/monitoring.md explains what to
# do for each alert. The rules assume that all brokers are scraped.
groups:
  - name: tidelog
    rules:
      - alert: TidelogBrokerAway
        expr: max(kafka_brokers) < max_over_time(max(kafka_brokers)[1h:1m])
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Only {{ $value }} brokers are online, but there were more within the last hour

      - alert: TidelogPartitionsWithoutLeader
        expr: sum(kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader: a majority of their replicas is offline"

      - alert: TidelogPartitionsBelowMinimum
        expr: sum(kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions can't be written: they have fewer replicas in sync than min.insync.replicas"

      - alert: TidelogReplicasBehind
        expr: sum(kafka_server_replicamanager_underreplicatedpartitions) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions are under-replicated: a replica is offline or lagging"

      - alert: TidelogDiskFailed
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} can't write to its disk any more"

      - alert: TidelogDiskHangs
        expr: tidelog_disk_io_wait_seconds > 30
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has waited {{ $value | humanizeDuration }} for its disk"

      - alert: TidelogRecordsDamaged
        expr: tidelog_damaged_ranges > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} ranges of corrupt records that it can't repair"

      - alert: TidelogDiskFull
        expr: tidelog_disk_available_bytes < tidelog_disk_reserve_bytes
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects produce requests: its disk has {{ $value | humanize1024 }}B left"

      - alert: TidelogDiskFullSoon
        expr: tidelog_disk_full_seconds < 86400
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} will have a full disk in {{ $value | humanizeDuration }} at the current rate"

      - alert: TidelogBucketAway
        expr: tidelog_bucket_failing_seconds > 600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} can't upload segments to the bucket, so its disk is filling"

      - alert: TidelogBackupBehind
        expr: tidelog_backup_age_seconds > 600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not uploaded its backup for {{ $value | humanizeDuration }}"

      - alert: TidelogBucketCheckFails
        expr: tidelog_bucket_check_age_seconds > 3 * 3600
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had no successful check of its backup and tiered segments for {{ $value | humanizeDuration }}"

      - alert: TidelogDiskSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(tidelog_journal_sync_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 journal sync time of {{ $labels.instance }} is {{ $value | humanizeDuration }}"

      - alert: TidelogBrokerBusy
        expr: kafka_network_socketserver_networkprocessoravgidle_percent < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The network threads of {{ $labels.instance }} are almost never idle"

      - alert: TidelogGroupLosesRecords
        expr: |
          kafka_consumergroup_current_offset
            < on (topic, partition) group_left () tidelog_topic_partition_expiring_offset
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Retention will soon delete records of {{ $labels.topic }}-{{ $labels.partition }} that the group {{ $labels.consumergroup }} has not read"

      - alert: TidelogGroupStopped
        expr: |
          time() - tidelog_consumergroup_commit_timestamp_seconds > 600
            and on (consumergroup) sum by (consumergroup) (kafka_consumergroup_lag_sum) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The group {{ $labels.consumergroup }} has lag, and has committed nothing for {{ $value | humanizeDuration }}"

      - alert: TidelogQueueDeadLetters
        expr: max by (sharegroup) (delta(tidelog_sharegroup_dead_letters[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "The queue {{ $labels.sharegroup }} has new dead letters in the last 15 minutes"

      - alert: TidelogQueueDeadLettersWait
        expr: max by (sharegroup) (tidelog_sharegroup_failed_records) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} dead letters of the queue {{ $labels.sharegroup }} can't be written to their topic"

      - alert: TidelogQueueWaits
        expr: |
          time() - max by (sharegroup) (tidelog_sharegroup_oldest_timestamp_seconds) > 3600
            and on (sharegroup) max by (sharegroup) (tidelog_sharegroup_ready_records) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The oldest record of the queue {{ $labels.sharegroup }} has waited for {{ $value | humanizeDuration }}"

      - alert: TidelogMirrorStopped
        expr: sum by (mirror, topic) (tidelog_mirror_stopped_partitions) > 0
        labels: { severity: critical }
        annotations:
          summary: "The mirror {{ $labels.mirror }} has stopped copying {{ $value }} partitions of {{ $labels.topic }}"

      - alert: TidelogMirrorFails
        expr: max by (mirror) (tidelog_mirror_problems) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.mirror }} has problems: see tidelog mirror status {{ $labels.mirror }}"

      - alert: TidelogMirrorLags
        expr: max by (mirror, topic) (tidelog_mirror_lag_seconds) > 300
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The copy of {{ $labels.topic }} in the mirror {{ $labels.mirror }} is {{ $value | humanizeDuration }} behind"
