# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: a leader is lost, and found again
    interval: 15s
    input_series:
      - {series: 'syncsh_has_leader{job="shop",instance="n1"}', values: '1x3 0x20 1x20'}
      - {series: 'syncsh_has_leader{job="shop",instance="n2"}', values: '1x3 0x20 1x20'}
      - {series: 'syncsh_has_leader{job="other",instance="n1"}', values: '1x50'}
    alert_rule_test:
      - {alertname: SyncshNoLeader, eval_time: 1m30s, exp_alerts: []}
      - alertname: SyncshNoLeader
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: No leader, so no calls are taken
              description: No majority of the voters reaches each other, or no node tells anything. See syncsh status.
      - {alertname: SyncshNoLeader, eval_time: 8m, exp_alerts: []}
  - name: one node is cut off, the others have a leader
    interval: 15s
    input_series:
      - {series: 'syncsh_has_leader{job="shop",instance="n1"}', values: '0x50'}
      - {series: 'syncsh_has_leader{job="shop",instance="n2"}', values: '1x50'}
    alert_rule_test:
      - {alertname: SyncshNoLeader, eval_time: 10m, exp_alerts: []}
  - name: no node tells anything
    interval: 15s
    input_series: []
    alert_rule_test:
      - alertname: SyncshNoLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No leader, so no calls are taken
              description: No majority of the voters reaches each other, or no node tells anything. See syncsh status.
  - name: a state that differs, and a full disk
    interval: 15s
    input_series:
      - {series: 'syncsh_diverged{job="shop",instance="n1"}', values: '0 0 1 1 0 0'}
      - {series: 'syncsh_disk_full{job="shop",instance="n2"}', values: '0 0 1 1 0 0'}
    alert_rule_test:
      - {alertname: SyncshDiverged, eval_time: 15s, exp_alerts: []}
      - {alertname: SyncshDiskFull, eval_time: 15s, exp_alerts: []}
      - alertname: SyncshDiverged
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: n1}
            exp_annotations:
              summary: The state of n1 differs
              description: "It is not that of a majority of the voters. See docs/SAFETY.md, when a replica differs."
      - alertname: SyncshDiskFull
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: n2}
            exp_annotations:
              summary: The disk of n2 is full
              description: "It takes no calls into its log. See docs/TROUBLESHOOTING.md, a full disk."
      - {alertname: SyncshDiverged, eval_time: 1m, exp_alerts: []}
      - {alertname: SyncshDiskFull, eval_time: 1m, exp_alerts: []}
  - name: a divergence that is repaired between two scrapes
    interval: 1m
    input_series:
      - {series: 'syncsh_divergences_total{job="shop",instance="n1"}', values: '0 0 1x70'}
    alert_rule_test:
      - {alertname: SyncshDivergedRecently, eval_time: 1m, exp_alerts: []}
      - alertname: SyncshDivergedRecently
        eval_time: 61m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: The state of n1 diverged within the last hour
              description: "Check the host's memory and disk. See docs/SAFETY.md, when a replica differs."
      - {alertname: SyncshDivergedRecently, eval_time: 63m, exp_alerts: []}
  - name: a divergence before the first scrape
    interval: 1m
    input_series:
      - {series: 'syncsh_divergences_total{job="shop",instance="n1"}', values: '1x5'}
    alert_rule_test:
      - alertname: SyncshDivergedRecently
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: The state of n1 diverged within the last hour
              description: "Check the host's memory and disk. See docs/SAFETY.md, when a replica differs."
  - name: a second divergence after a restart
    interval: 1m
    input_series:
      - {series: 'syncsh_divergences_total{job="shop",instance="n1"}', values: '0x4 1x119 0x9 1x120'}
    alert_rule_test:
      - {alertname: SyncshDivergedRecently, eval_time: 130m, exp_alerts: []}
      - alertname: SyncshDivergedRecently
        eval_time: 136m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: The state of n1 diverged within the last hour
              description: "Check the host's memory and disk. See docs/SAFETY.md, when a replica differs."
      - {alertname: SyncshDivergedRecently, eval_time: 200m, exp_alerts: []}
  - name: a restart and a second divergence between two scrapes
    interval: 1m
    input_series:
      - {series: 'syncsh_divergences_total{job="shop",instance="n1"}', values: '1x200'}
      - {series: 'syncsh_log_writes_total{job="shop",instance="n1"}', values: '0+10x99 0+10x100'}
    alert_rule_test:
      - {alertname: SyncshDivergedRecently, eval_time: 99m, exp_alerts: []}
      - alertname: SyncshDivergedRecently
        eval_time: 101m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: The state of n1 diverged within the last hour
              description: "Check the host's memory and disk. See docs/SAFETY.md, when a replica differs."
      - {alertname: SyncshDivergedRecently, eval_time: 165m, exp_alerts: []}
  - name: the nodes of shop are separate clusters, and the leadership of blog changes
    interval: 1m
    input_series:
      - {series: 'syncsh_is_leader{job="shop",instance="n1"}', values: '1x10'}
      - {series: 'syncsh_is_leader{job="shop",instance="n2"}', values: '1x10'}
      - {series: 'syncsh_is_leader{job="blog",instance="n1"}', values: '1x5 0x4'}
      - {series: 'syncsh_is_leader{job="blog",instance="n2"}', values: '0x4 1x5'}
    alert_rule_test:
      - alertname: SyncshSeveralLeaders
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: 2 nodes are leaders, each of its own cluster
              description: "They accept different calls. See syncsh doctor with all addresses. If you meant to run several clusters, give their targets different labels."
  - name: n3 is cut off and says that all others are gone
    interval: 15s
    input_series:
      - {series: 'syncsh_member_up{job="shop",instance="n1",member="n1",role="voter"}', values: '1x50'}
      - {series: 'syncsh_member_up{job="shop",instance="n2",member="n1",role="voter"}', values: '1x50'}
      - {series: 'syncsh_member_up{job="shop",instance="n3",member="n1",role="voter"}', values: '1x3 0x47'}
      - {series: 'syncsh_member_up{job="shop",instance="n1",member="n3",role="voter"}', values: '1x3 0x47'}
      - {series: 'syncsh_member_up{job="shop",instance="n2",member="n3",role="voter"}', values: '1x3 0x47'}
      - {series: 'syncsh_member_up{job="shop",instance="n3",member="n3",role="voter"}', values: '1x50'}
    alert_rule_test:
      - {alertname: SyncshMemberDown, eval_time: 2m, exp_alerts: []}
      - alertname: SyncshMemberDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, member: n3, role: voter}
            exp_annotations:
              summary: "n3, a voter, does not answer"
              description: "Start it again, or take it out with: syncsh member remove n3"
  - name: one method fails for long, another one once
    interval: 15s
    input_series:
      - {series: 'syncsh_calls_total{job="shop",instance="n1",object="kv",method="set"}', values: '0+10x100'}
      - {series: 'syncsh_calls_failed_total{job="shop",instance="n1",object="kv",method="set"}', values: '0+5x100'}
      - {series: 'syncsh_calls_total{job="shop",instance="n1",object="kv",method="get"}', values: '0x10 1x90'}
      - {series: 'syncsh_calls_failed_total{job="shop",instance="n1",object="kv",method="get"}', values: '0x10 1x90'}
    alert_rule_test:
      - {alertname: SyncshCallsFail, eval_time: 5m, exp_alerts: []}
      - alertname: SyncshCallsFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, object: kv, method: set}
            exp_annotations:
              summary: "50% of the calls of kv:set fail"
              description: "syncsh top shows the last ones with their errors."
  - name: one cluster vanishes while another one in the same job is well
    interval: 15s
    input_series:
      - {series: 'syncsh_has_leader{job="pods",namespace="shop",instance="a"}', values: '1x3 stale'}
      - {series: 'syncsh_has_leader{job="pods",namespace="games",instance="b"}', values: '1x100'}
    alert_rule_test:
      - alertname: SyncshNoLeader
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, job: pods, namespace: shop}
            exp_annotations:
              summary: No leader, so no calls are taken
              description: No majority of the voters reaches each other, or no node tells anything. See syncsh status.
  - name: a member is down, and another cluster has a member of the same name
    interval: 15s
    input_series:
      - {series: 'syncsh_member_up{job="pods",cluster="shop",instance="a",member="n3",role="voter"}', values: '0x50'}
      - {series: 'syncsh_member_up{job="pods",cluster="games",instance="b",member="n3",role="voter"}', values: '1x50'}
      - {series: 'syncsh_member_up{job="pods",cluster="games",instance="c",member="n3",role="voter"}', values: '1x50'}
    alert_rule_test:
      - alertname: SyncshMemberDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: pods, cluster: shop, member: n3, role: voter}
            exp_annotations:
              summary: "n3, a voter, does not answer"
              description: "Start it again, or take it out with: syncsh member remove n3"
  - name: every alarm fires one alert
    interval: 15s
    input_series:
      - {series: 'syncsh_alarms{job="shop",instance="n1",alarm="snapshot_failed"}', values: '1x20'}
      - {series: 'syncsh_alarms{job="shop",instance="n2",alarm="log_missing"}', values: '1x20'}
      - {series: 'syncsh_alarms{job="shop",instance="n3",alarm="quota_lowered"}', values: '1x20'}
    alert_rule_test:
      - alertname: SyncshQuotaLowered
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n3, alarm: quota_lowered}
            exp_annotations:
              summary: n3 has a lower quota than state_bytes
              description: "The voters hold less than was set, so writes may be refused early. syncsh doctor shows the cause. See docs/reference/MEMORY.md, the highest quota."
      - alertname: SyncshAlarm
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1, alarm: snapshot_failed}
            exp_annotations:
              summary: n1 has the alarm snapshot_failed
              description: "syncsh doctor shows the cause and the remedy. See docs/MONITORING.md, alarms."
      - alertname: SyncshLogMissing
        eval_time: 15s
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, instance: n2, alarm: log_missing}
            exp_annotations:
              summary: The data directory of n2 was deleted
              description: "Do not restart it before you have a backup. See docs/TROUBLESHOOTING.md, a deleted data directory."
  - name: a failed timer fires one alert for its cluster
    interval: 15s
    input_series:
      - {series: 'syncsh_failed_timers{job="shop",instance="n1"}', values: '2x20'}
      - {series: 'syncsh_failed_timers{job="shop",instance="n2"}', values: '2x20'}
      - {series: 'syncsh_failed_timers{job="games",instance="n3"}', values: '0x20'}
      - {series: 'syncsh_alarms{job="shop",instance="n1",alarm="timer_failed"}', values: '1x20'}
    alert_rule_test:
      - alertname: SyncshAlarm
        eval_time: 2m
      - alertname: SyncshTimersFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: "Failed timers: 2"
              description: "syncsh timers lists them, and retries or discards them."
  - name: a node without a leader is not ready, which is reported only while others have one
    interval: 15s
    input_series:
      - {series: 'syncsh_ready{job="shop",instance="n1"}', values: '0x50'}
      - {series: 'syncsh_has_leader{job="shop",instance="n1"}', values: '0x50'}
      - {series: 'syncsh_has_leader{job="shop",instance="n2"}', values: '1x50'}
      - {series: 'syncsh_ready{job="games",instance="n3"}', values: '0x50'}
      - {series: 'syncsh_has_leader{job="games",instance="n3"}', values: '0x50'}
    alert_rule_test:
      - {alertname: SyncshNodeNotReady, eval_time: 4m, exp_alerts: []}
      - alertname: SyncshNodeNotReady
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: n1 is not ready for clients
              description: "syncsh status --ready, connected to that node, shows why."
  - name: a node can't be scraped, and neither can a target that is not a node
    interval: 15s
    input_series:
      - {series: 'up{job="shop",instance="n1"}', values: '1x3 0x47'}
      - {series: 'syncsh_has_leader{job="shop",instance="n1"}', values: '1x3 stale'}
      - {series: 'up{job="shop",instance="proxy"}', values: '0x50'}
    alert_rule_test:
      - alertname: SyncshNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: n1 can't be scraped
              description: "The node is down, its port is blocked, or its disk has stalled. See syncsh doctor."
  - name: a labelled target that was never scraped, also in a cluster of which nothing else is known
    interval: 1m
    input_series:
      - {series: 'syncsh_has_leader{job="shop",instance="n1",syncsh="node"}', values: '1x10'}
      - {series: 'up{job="shop",instance="n1",syncsh="node"}', values: '1x10'}
      - {series: 'up{job="bank",instance="b1",syncsh="node"}', values: '0x10'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="SyncshNodeDown",instance="b1"}', value: 1}]
  - name: a running member is not scraped, although another cluster has a node of that name
    interval: 1m
    input_series:
      - {series: 'syncsh_has_leader{job="shop",instance="a"}', values: '1x20'}
      - {series: 'syncsh_build_info{job="shop",instance="a",node="n1"}', values: '1x20'}
      - {series: 'syncsh_build_info{job="shop",instance="b",node="host7",exported_node="n2"}', values: '1x20'}
      - {series: 'syncsh_build_info{job="bank",instance="c",node="n3"}', values: '1x20'}
      - {series: 'syncsh_member_up{job="shop",instance="a",member="n1",role="voter"}', values: '1x20'}
      - {series: 'syncsh_member_up{job="shop",instance="a",member="n2",role="voter"}', values: '1x20'}
      - {series: 'syncsh_member_up{job="shop",instance="a",member="n3",role="voter"}', values: '1x20'}
      - {series: 'syncsh_member_up{job="shop",instance="a",member="n4",role="voter"}', values: '0x20'}
    alert_rule_test:
      - alertname: SyncshMemberNotScraped
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, member: n3}
            exp_annotations:
              summary: n3 is running, but Prometheus has no metrics from it
              description: "None of its alarms can raise an alert. Add it to the targets, or correct its address, certificate or password."
  - name: many elections between two scrapes count, but a new node that learns the term does not
    interval: 1m
    input_series:
      - {series: 'syncsh_term{job="shop",instance="n1"}', values: '2 2 12 22x5'}
      - {series: 'syncsh_term{job="bank",instance="b1"}', values: '40x8'}
      - {series: 'syncsh_term{job="bank",instance="b2"}', values: '_ _ 0 40x5'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SyncshLeaderChanges"})
        eval_time: 8m
        exp_samples: [{labels: '{job="shop"}', value: 1}]
  - name: a node that returns neither hides earlier elections nor adds those that it missed
    interval: 1m
    input_series:
      - {series: 'syncsh_term{job="shop",instance="n1"}', values: '2x20 3+1x9'}
      - {series: 'syncsh_term{job="shop",instance="n2"}', values: '_x25 7+1x5'}
      - {series: 'syncsh_term{job="bank",instance="b1"}', values: '40x30'}
      - {series: 'syncsh_term{job="bank",instance="b2"}', values: '_x25 3 40x4'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SyncshLeaderChanges"})
        eval_time: 30m
        exp_samples: [{labels: '{job="shop"}', value: 1}]
  - name: a crash loop, and a node that was restarted twice
    interval: 1m
    input_series:
      - {series: 'syncsh_start_time_seconds{job="shop",instance="n1"}', values: '1 _ 120 _ 240 _ 360 _ 480'}
      - {series: 'syncsh_start_time_seconds{job="shop",instance="n2"}', values: '1 1 120 120 240x4'}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SyncshNodeRestarts"})
        eval_time: 8m
        exp_samples: [{labels: '{instance="n1"}', value: 1}]
  - name: a distant member, a rolling restart and one interrupted call are normal
    interval: 1m
    input_series:
      - {series: 'syncsh_has_leader{job="shop",instance="n1"}', values: '1x40'}
      - {series: 'syncsh_member_round_trip_seconds{job="shop",instance="n1",member="n2"}', values: '0.3x10 0.35x30'}
      - {series: 'syncsh_term{job="shop",instance="n1"}', values: '1x15 2 3 4 5 6x20'}
      - {series: 'syncsh_connections_interrupted_total{job="shop",instance="n1"}', values: '0x5 1x35'}
    promql_expr_test:
      - {expr: 'last_over_time(ALERTS{alertstate="firing"}[40m])', eval_time: 40m, exp_samples: []}
  - name: a job that runs every 15 minutes always fails, and another fails once
    interval: 1m
    input_series:
      - {series: 'syncsh_calls_total{job="shop",instance="n1",object="billing",method="run"}', values: '1x14 2x14 3x14 4x14 5x14'}
      - {series: 'syncsh_calls_failed_total{job="shop",instance="n1",object="billing",method="run"}', values: '1x14 2x14 3x14 4x14 5x14'}
      - {series: 'syncsh_calls_total{job="shop",instance="n1",object="mail",method="run"}', values: '1x14 2x14 3x14 4x14 5x14'}
      - {series: 'syncsh_calls_failed_total{job="shop",instance="n1",object="mail",method="run"}', values: '0x14 1x59'}
    alert_rule_test:
      - {alertname: SyncshMostCallsFail, eval_time: 20m, exp_alerts: []}
      - alertname: SyncshMostCallsFail
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, object: billing, method: run}
            exp_annotations:
              summary: "Most calls of billing:run in the last six hours have failed"
              description: "The nodes' logs have the errors that scripts raise."
  - name: a method's first calls fail, all between two scrapes
    interval: 1m
    input_series:
      - {series: 'syncsh_calls_total{job="shop",instance="n1",object="billing",method="run"}', values: '_x5 100x20'}
      - {series: 'syncsh_calls_failed_total{job="shop",instance="n1",object="billing",method="run"}', values: '_x5 100x20'}
    alert_rule_test:
      - alertname: SyncshMostCallsFail
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, object: billing, method: run}
            exp_annotations:
              summary: "Most calls of billing:run in the last six hours have failed"
              description: "The nodes' logs have the errors that scripts raise."
  - name: one migration ends, and another does not
    interval: 1m
    input_series:
      - {series: 'syncsh_migrations_running{job="shop",instance="n1"}', values: '1x80'}
      - {series: 'syncsh_migrations_running{job="games",instance="n1"}', values: '1x30 0x50'}
    alert_rule_test:
      - alertname: SyncshMigrationSlow
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: A migration has been running for an hour
              description: "Its object is unavailable until it ends. syncsh status shows whether its cursor advances."
  - name: one destination is down across a failover, and another cluster has a long delay
    interval: 1m
    input_series:
      - {series: 'syncsh_backup_exposure_seconds{job="shop",instance="n1"}', values: '0 30 90 150 0 0 0'}
      - {series: 'syncsh_alarms{job="shop",instance="n1",alarm="backup_behind"}', values: '0 1 1 1 0 0 0'}
      - {series: 'syncsh_backup_exposure_seconds{job="shop",instance="n2"}', values: '0 0 0 0 210 270 0'}
      - {series: 'syncsh_alarms{job="shop",instance="n2",alarm="backup_behind"}', values: '0 0 0 0 1 1 0'}
      - {series: 'syncsh_backup_exposure_seconds{job="games",instance="n1"}', values: '0+60x6'}
      - {series: 'syncsh_alarms{job="games",instance="n1",alarm="backup_behind"}', values: '0x6'}
    alert_rule_test:
      - {alertname: SyncshBackupBehind, eval_time: 1m, exp_alerts: []}
      - {alertname: SyncshAlarm, eval_time: 3m, exp_alerts: []}
      - alertname: SyncshBackupBehind
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: The calls of the last 3m 30s are in no backup
              description: "Losing the nodes would lose them. syncsh doctor shows the cause. See docs/BACKUP.md."
      - {alertname: SyncshBackupBehind, eval_time: 6m, exp_alerts: []}
  - name: backups stop in one cluster, and in another only one node's schedule hangs
    interval: 1m
    input_series:
      - {series: 'syncsh_backup_interval_seconds{job="shop",instance="n1"}', values: '3600x180'}
      - {series: 'syncsh_backup_checked_age_seconds{job="shop",instance="n1"}', values: '0+60x180'}
      - {series: 'syncsh_backup_interval_seconds{job="games",instance="n1"}', values: '3600x180'}
      - {series: 'syncsh_backup_checked_age_seconds{job="games",instance="n1"}', values: '0+60x180'}
      - {series: 'syncsh_backup_checked_age_seconds{job="games",instance="n2"}', values: '0+60x59 0+60x59 0+60x60'}
    alert_rule_test:
      - {alertname: SyncshBackupOld, eval_time: 110m, exp_alerts: []}
      - alertname: SyncshBackupOld
        eval_time: 150m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: The last backup is 2h 30m 0s old
              description: "Backups have stopped for two intervals. See syncsh doctor, and docs/BACKUP.md."
  - name: one certificate is renewed late, and one that lasts a day is not due yet
    interval: 1m
    input_series:
      - {series: 'syncsh_certificate_expiry_time_seconds{job="shop",instance="n1"}', values: '864600x30 7776000x30'}
      - {series: 'syncsh_certificate_expires_soon{job="shop",instance="n1"}', values: '1x30 0x30'}
      - {series: 'syncsh_certificate_expiry_time_seconds{job="shop",instance="n2"}', values: '86400x60'}
      - {series: 'syncsh_certificate_expires_soon{job="shop",instance="n2"}', values: '0x60'}
    alert_rule_test:
      - alertname: SyncshCertificateExpires
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, instance: n1}
            exp_annotations:
              summary: The certificate of n1 expires in 10d 0h 0m 0s
              description: "Its renewal is overdue. Replace its files, which the node loads without a restart."
      - {alertname: SyncshCertificateExpires, eval_time: 35m, exp_alerts: []}
  - name: jobs wait in two queues, of which one is paused, and a third has dead letters
    interval: 1m
    input_series:
      - {series: 'syncsh_queue_oldest_ready_seconds{job="shop",instance="n1",object="mail"}', values: '0+60x40 0x20'}
      - {series: 'syncsh_queue_oldest_ready_seconds{job="shop",instance="n2",object="mail"}', values: '0+60x40 0x20'}
      - {series: 'syncsh_queue_paused{job="shop",instance="n1",object="mail"}', values: '0x60'}
      - {series: 'syncsh_queue_oldest_ready_seconds{job="shop",instance="n1",object="exports"}', values: '0+60x60'}
      - {series: 'syncsh_queue_paused{job="shop",instance="n1",object="exports"}', values: '1x60'}
      - {series: 'syncsh_queue_jobs{job="shop",instance="n1",object="mail",state="ready"}', values: '7x60'}
      - {series: 'syncsh_queue_jobs{job="shop",instance="n1",object="mail",state="dead"}', values: '0x60'}
      - {series: 'syncsh_queue_jobs{job="shop",instance="n1",object="hooks",state="dead"}', values: '3x40 0x20'}
    alert_rule_test:
      - {alertname: SyncshJobsWait, eval_time: 20m, exp_alerts: []}
      - alertname: SyncshJobsWait
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, object: mail}
            exp_annotations:
              summary: A ready job of mail has waited for 30m 0s
              description: "Its workers are down, or can't keep up."
      - {alertname: SyncshJobsWait, eval_time: 45m, exp_alerts: []}
      - alertname: SyncshJobsDead
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, object: hooks}
            exp_annotations:
              summary: hooks has 3 dead letters
              description: "Its method details says why they failed. Revive or forget them."
      - {alertname: SyncshJobsDead, eval_time: 45m, exp_alerts: []}
