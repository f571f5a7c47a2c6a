# Tests of the alert rules, for `promtool test rules`. dashboard.py runs them.
rule_files: [../../packaging/prometheus-alerts.yml]
tests:
  - name: a disk and a certificate go from good to critical
    interval: 1m
    input_series:
      - {series: 'consul_doctor_severity{job="dc1", instance="a", check="disk"}', values: 0x9 1x9 2x9}
      - {series: 'consul_doctor_severity{job="dc1", instance="a", check="certificate"}', values: 0x9 1x9 2x9}
    alert_rule_test:
      - {eval_time: 9m, alertname: DiscoverydDiskLow}
      - {eval_time: 9m, alertname: DiscoverydCertificateExpiring}
      - eval_time: 16m
        alertname: DiscoverydDiskLow
        exp_alerts:
          - exp_labels: {severity: warning, job: dc1, instance: a, check: disk}
            exp_annotations: {summary: "The disk of the data directory is nearly full."}
      - eval_time: 16m
        alertname: DiscoverydCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: dc1, instance: a, check: certificate}
            exp_annotations: {summary: "A certificate of the agent, its CA or the mesh CA expires soon. Run `discoveryd doctor`."}
      - {eval_time: 16m, alertname: DiscoverydDiskCritical}
      - {eval_time: 16m, alertname: DiscoverydCertificateCritical}
      - {eval_time: 26m, alertname: DiscoverydDiskLow}
      - eval_time: 26m
        alertname: DiscoverydDiskCritical
        exp_alerts:
          - exp_labels: {severity: critical, job: dc1, instance: a, check: disk}
            exp_annotations: {summary: "The disk of the data directory is about to fill up."}
      - eval_time: 26m
        alertname: DiscoverydCertificateCritical
        exp_alerts:
          - exp_labels: {severity: critical, job: dc1, instance: a, check: certificate}
            exp_annotations: {summary: "A certificate has expired or is about to. Run `discoveryd doctor`."}
  - name: a background task alerts, but not a check with a rule of its own
    interval: 1m
    input_series:
      - {series: 'consul_doctor_severity{job="dc1", instance="a", check="ca"}', values: 2x9}
      - {series: 'consul_doctor_severity{job="dc1", instance="a", check="disk"}', values: 1x9}
    alert_rule_test:
      - {eval_time: 9m, alertname: DiscoverydTaskFailing}
      - eval_time: 9m
        alertname: DiscoverydTaskCritical
        exp_alerts:
          - exp_labels: {severity: critical, job: dc1, instance: a, check: ca}
            exp_annotations: {summary: "A background task fails. Run `discoveryd doctor`."}
  - name: problems of the cluster fire once, and not during a short upgrade
    interval: 1m
    input_series:
      - {series: 'consul_doctor_severity{job="dc1", instance="a", check="non-voter"}', values: 1x400}
      - {series: 'consul_doctor_severity{job="dc1", instance="b", check="non-voter"}', values: 1x400}
      - {series: 'consul_doctor_severity{job="dc1", instance="a", check="version"}', values: 1x400}
      - {series: 'consul_doctor_severity{job="dc1", instance="b", check="version"}', values: 1x400}
    alert_rule_test:
      - {eval_time: 5m, alertname: DiscoverydNonVoter}
      - eval_time: 11m
        alertname: DiscoverydNonVoter
        exp_alerts:
          - exp_labels: {severity: warning, job: dc1}
            exp_annotations: {summary: "A server has no vote. Run `discoveryd doctor`."}
      - {eval_time: 5h, alertname: DiscoverydMixedVersions}
      - eval_time: 361m
        alertname: DiscoverydMixedVersions
        exp_alerts:
          - exp_labels: {severity: warning, job: dc1}
            exp_annotations: {summary: "Agents run different versions. Run `discoveryd doctor`."}
  - name: the backup alert follows the interval
    interval: 1m
    input_series:
      - {series: 'consul_snapshot_last_success{instance="hourly"}', values: 1x200}
      - {series: 'consul_snapshot_interval{instance="hourly"}', values: 3600x200}
      - {series: 'consul_snapshot_last_success{instance="daily"}', values: 1x200}
      - {series: 'consul_snapshot_interval{instance="daily"}', values: 86400x200}
      - {series: 'consul_snapshot_last_success{instance="never"}', values: 0x200}
      - {series: 'consul_snapshot_interval{instance="never"}', values: 3600x200}
      - {series: 'consul_doctor_severity{instance="never", check="backup"}', values: 0x149 1x50}
    alert_rule_test:
      - {eval_time: 115m, alertname: DiscoverydBackupOverdue}
      - eval_time: 130m
        alertname: DiscoverydBackupOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: hourly}
            exp_annotations: {summary: "The server has stopped saving verified backups."}
      - eval_time: 160m
        alertname: DiscoverydBackupOverdue
        exp_alerts:
          - exp_labels: {severity: warning, instance: hourly}
            exp_annotations: {summary: "The server has stopped saving verified backups."}
          - exp_labels: {severity: warning, instance: never}
            exp_annotations: {summary: "The server has stopped saving verified backups."}
  - name: the audit log fails or drops events
    interval: 1m
    input_series:
      - {series: 'consul_audit_failing{instance="a"}', values: 0x4 1x4 0x20}
      - {series: 'consul_audit_dropped{instance="b"}', values: 0x4 3x25}
    alert_rule_test:
      - {eval_time: 3m, alertname: DiscoverydAuditLogFailing}
      - eval_time: 6m
        alertname: DiscoverydAuditLogFailing
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations: {summary: "The audit log cannot be written, or has dropped events."}
          - exp_labels: {severity: critical, instance: b}
            exp_annotations: {summary: "The audit log cannot be written, or has dropped events."}
      - {eval_time: 25m, alertname: DiscoverydAuditLogFailing}
