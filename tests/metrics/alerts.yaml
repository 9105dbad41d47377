# For `promtool test rules`: each alert of deploy/alerts.yaml fires when it should, and not before.
rule_files: [../../deploy/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a cluster without worries
    interval: 1m
    input_series:
      - { series: 'kafka_brokers{instance="a"}', values: 3x60 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="a"}', values: 0x60 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="a"}', values: 0x60 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="a"}', values: 0x60 }
      - { series: 'kafka_log_logmanager_offlinelogdirectorycount{instance="a"}', values: 0x60 }
      - { series: 'tidelog_disk_io_wait_seconds{instance="a"}', values: 2x60 }
      - { series: 'tidelog_damaged_ranges{instance="a"}', values: 0x60 }
      - { series: 'tidelog_bucket_failing_seconds{instance="a"}', values: 0x60 }
      - { series: 'tidelog_backup_age_seconds{instance="a"}', values: 5x60 }
      - { series: 'tidelog_bucket_check_age_seconds{instance="a"}', values: 0+60x60 }
      - { series: 'kafka_network_socketserver_networkprocessoravgidle_percent{instance="a"}', values: 0.5x60 }
      - { series: 'tidelog_disk_available_bytes{instance="a"}', values: 1000x60 }
      - { series: 'tidelog_disk_reserve_bytes{instance="a"}', values: 100x60 }
      - { series: 'tidelog_disk_full_seconds{instance="a"}', values: 1000000000x60 }
      - { series: 'tidelog_journal_sync_seconds_bucket{instance="a",le="0.0625"}', values: 0+60x60 }
      - { series: 'tidelog_journal_sync_seconds_bucket{instance="a",le="+Inf"}', values: 0+60x60 }
      # Two groups, one of which is at the end; retention is at neither of them.
      - { series: 'tidelog_topic_partition_expiring_offset{topic="t",partition="0"}', values: 10x60 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="g",topic="t",partition="0"}', values: 10+1x60 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="h",topic="t",partition="0"}', values: 99x60 }
      - { series: 'kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}', values: 5x60 }
      - { series: 'kafka_consumergroup_lag_sum{consumergroup="h",topic="t"}', values: 0x60 }
      - { series: 'tidelog_consumergroup_commit_timestamp_seconds{consumergroup="g"}', values: 0+60x60 }
      - { series: 'tidelog_consumergroup_commit_timestamp_seconds{consumergroup="h"}', values: 0x60 }
      # A queue that works: its dead letters are old, and its oldest record is a minute old.
      - { series: 'tidelog_sharegroup_dead_letters{sharegroup="q"}', values: 3x60 }
      - { series: 'tidelog_sharegroup_failed_records{sharegroup="q"}', values: 0x60 }
      - { series: 'tidelog_sharegroup_ready_records{sharegroup="q"}', values: 5x60 }
      - { series: 'tidelog_sharegroup_oldest_timestamp_seconds{sharegroup="q"}', values: -60+60x60 }
    promql_expr_test:
      - { expr: 'count(ALERTS) or vector(0)', eval_time: 50m, exp_samples: [{ labels: '{}', value: 0 }] }

  - name: everything is wrong from the tenth minute on
    interval: 1m
    input_series:
      - { series: 'kafka_brokers{instance="a"}', values: 3x9 2x50 }
      - { series: 'kafka_controller_kafkacontroller_offlinepartitionscount{instance="a"}', values: 0x9 7x50 }
      - { series: 'kafka_server_replicamanager_underminisrpartitioncount{instance="a"}', values: 0x9 2x50 }
      - { series: 'kafka_server_replicamanager_underreplicatedpartitions{instance="a"}', values: 0x9 1x50 }
      - { series: 'kafka_log_logmanager_offlinelogdirectorycount{instance="a"}', values: 0x9 1x50 }
      - { series: 'tidelog_disk_io_wait_seconds{instance="a"}', values: 0x9 0+60x50 }
      - { series: 'tidelog_damaged_ranges{instance="a"}', values: 0x9 1x50 }
      - { series: 'tidelog_bucket_failing_seconds{instance="a"}', values: 0x9 700+60x50 }
      - { series: 'tidelog_backup_age_seconds{instance="a"}', values: 5x9 700+60x50 }
      - { series: 'tidelog_bucket_check_age_seconds{instance="a"}', values: 10500+60x60 }
      - { series: 'kafka_network_socketserver_networkprocessoravgidle_percent{instance="a"}', values: 0.5x9 0.01x50 }
      - { series: 'tidelog_disk_available_bytes{instance="a"}', values: 1000x9 50x50 }
      - { series: 'tidelog_disk_reserve_bytes{instance="a"}', values: 100x60 }
      - { series: 'tidelog_disk_full_seconds{instance="a"}', values: 1000000000x9 3600x50 }
      - { series: 'tidelog_journal_sync_seconds_bucket{instance="a",le="0.125"}', values: 0x60 }
      - { series: 'tidelog_journal_sync_seconds_bucket{instance="a",le="0.25"}', values: 0+60x60 }
      - { series: 'tidelog_journal_sync_seconds_bucket{instance="a",le="+Inf"}', values: 0+60x60 }
      - { series: 'tidelog_topic_partition_expiring_offset{topic="t",partition="0"}', values: 10x9 90x50 }
      - { series: 'kafka_consumergroup_current_offset{consumergroup="g",topic="t",partition="0"}', values: 50x60 }
      - { series: 'kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}', values: 50x60 }
      - { series: 'tidelog_consumergroup_commit_timestamp_seconds{consumergroup="g"}', values: 0+60x9 540x50 }
      - { series: 'tidelog_sharegroup_dead_letters{sharegroup="q"}', values: 3x9 4+1x50 }
      - { series: 'tidelog_sharegroup_failed_records{sharegroup="q"}', values: 0x9 2x50 }
      - { series: 'tidelog_sharegroup_ready_records{sharegroup="q"}', values: 5x60 }
      - { series: 'tidelog_sharegroup_oldest_timestamp_seconds{sharegroup="q"}', values: -7200x60 }
      - { series: 'tidelog_mirror_stopped_partitions{mirror="m",topic="t"}', values: 0x9 1x50 }
      - { series: 'tidelog_mirror_problems{mirror="m"}', values: 0x9 1x50 }
      - { series: 'tidelog_mirror_lag_seconds{mirror="m",topic="t"}', values: 0x9 60+60x50 }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="TidelogBrokerAway"}', value: 1 }
          - { labels: '{alertname="TidelogPartitionsWithoutLeader"}', value: 1 }
          - { labels: '{alertname="TidelogPartitionsBelowMinimum"}', value: 1 }
          - { labels: '{alertname="TidelogReplicasBehind"}', value: 1 }
          - { labels: '{alertname="TidelogDiskFailed"}', value: 1 }
          - { labels: '{alertname="TidelogDiskHangs"}', value: 1 }
          - { labels: '{alertname="TidelogRecordsDamaged"}', value: 1 }
          - { labels: '{alertname="TidelogDiskFull"}', value: 1 }
          - { labels: '{alertname="TidelogDiskFullSoon"}', value: 1 }
          - { labels: '{alertname="TidelogBucketAway"}', value: 1 }
          - { labels: '{alertname="TidelogBackupBehind"}', value: 1 }
          - { labels: '{alertname="TidelogBucketCheckFails"}', value: 1 }
          - { labels: '{alertname="TidelogDiskSlow"}', value: 1 }
          - { labels: '{alertname="TidelogBrokerBusy"}', value: 1 }
          - { labels: '{alertname="TidelogGroupLosesRecords"}', value: 1 }
          - { labels: '{alertname="TidelogGroupStopped"}', value: 1 }
          - { labels: '{alertname="TidelogQueueDeadLetters"}', value: 1 }
          - { labels: '{alertname="TidelogQueueDeadLettersWait"}', value: 1 }
          - { labels: '{alertname="TidelogQueueWaits"}', value: 1 }
          - { labels: '{alertname="TidelogMirrorStopped"}', value: 1 }
          - { labels: '{alertname="TidelogMirrorFails"}', value: 1 }
          - { labels: '{alertname="TidelogMirrorLags"}', value: 1 }
