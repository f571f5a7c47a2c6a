# Prometheus alert rules for discoveryd. They assume one scrape job per datacenter, and agents with
#   telemetry { prometheus_retention_time = "10m" disable_hostname = true }
groups:
  - name: discoveryd
    rules:
      - alert: DiscoverydNoLeader
        expr: max by (job) (consul_server_isLeader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The cluster has no leader; writes fail."
      - alert: DiscoverydServerUnhealthy
        expr: consul_autopilot_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Autopilot reports an unhealthy server. Run `discoveryd operator autopilot state`."
      - alert: DiscoverydNoFailureTolerance
        expr: consul_autopilot_failure_tolerance == 0 and consul_members_servers > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The next server failure stops writes."
      - alert: DiscoverydNonVoter
        expr: max by (job) (consul_doctor_severity{check="non-voter"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A server has no vote. Run `discoveryd doctor`."
      - alert: DiscoverydMixedVersions
        expr: max by (job) (consul_doctor_severity{check="version"}) > 0
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "Agents run different versions. Run `discoveryd doctor`."
      - alert: DiscoverydTaskFailing
        expr: consul_doctor_severity{check!~"audit|backup|certificate|disk|failure-tolerance|leader|non-voter|server|version"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A background task fails. Run `discoveryd doctor`."
      - alert: DiscoverydTaskCritical
        expr: consul_doctor_severity{check!~"audit|backup|certificate|disk|failure-tolerance|leader|non-voter|server|version"} == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A background task fails. Run `discoveryd doctor`."
      - alert: DiscoverydDiskLow
        expr: consul_doctor_severity{check="disk"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of the data directory is nearly full."
      - alert: DiscoverydDiskCritical
        expr: consul_doctor_severity{check="disk"} == 2
        labels: {severity: critical}
        annotations:
          summary: "The disk of the data directory is about to fill up."
      - alert: DiscoverydDiskFull
        expr: consul_raft_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: "A server cannot write its Raft log. Free space in its data directory."
      - alert: DiscoverydLeadershipFlapping
        expr: sum by (job) (increase(consul_raft_state_leader[15m])) > 3
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Leadership changes often. Check the servers' CPU, disks and network."
      - alert: DiscoverydSlowFollowers
        expr: consul_raft_leader_lastContact{quantile="0.9"} > 200
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader's last contact with a follower exceeds 200 ms."
      - alert: DiscoverydSlowCommits
        expr: consul_raft_commitTime{quantile="0.9"} > 250
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes take more than 250 ms. Check the servers' disks."
      - alert: DiscoverydRaftSaturated
        expr: consul_raft_thread_main_saturation{quantile="0.5"} > 0.5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Raft takes more than half of the event loop's time."
      - alert: DiscoverydClientRpcFailing
        expr: rate(consul_client_rpc_failed[5m]) / rate(consul_client_rpc[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than a tenth of a client agent's calls to servers fail."
      - alert: DiscoverydClientRpcLimited
        expr: rate(consul_client_rpc_exceeded[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A client agent exceeds limits.rpc_rate."
      - alert: DiscoverydCertificateExpiring
        expr: consul_doctor_severity{check="certificate"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of the agent, its CA or the mesh CA expires soon. Run `discoveryd doctor`."
      - alert: DiscoverydCertificateCritical
        expr: consul_doctor_severity{check="certificate"} == 2
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A certificate has expired or is about to. Run `discoveryd doctor`."
      - alert: DiscoverydPeeringUnhealthy
        expr: consul_peering_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Services are not being exchanged with the peer {{ $labels.peer_name }}."
      - alert: DiscoverydServiceProtected
        expr: consul_protection_instances > 0
        labels: {severity: critical}
        annotations:
          summary: "Too few instances of {{ $labels.service }} pass their checks; failing ones are served for a limited time."
      # The second term covers an agent that has had no success since its start.
      - alert: DiscoverydBackupOverdue
        expr: >-
          time() - (consul_snapshot_last_success > 0) > 2 * consul_snapshot_interval
          or max without (check) (consul_doctor_severity{check="backup"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The server has stopped saving verified backups."
      - alert: DiscoverydAuditLogFailing
        expr: consul_audit_failing == 1 or increase(consul_audit_dropped[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The audit log cannot be written, or has dropped events."
      - alert: DiscoverydFileDescriptorsLow
        expr: consul_runtime_open_files / consul_runtime_max_files > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The agent uses more than 90% of its file descriptors."
