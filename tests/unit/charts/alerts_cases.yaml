# For `promtool test rules`: what Prometheus would have seen, and which alerts it has to give. A minute has 12 samples.
rule_files: [alerts.yaml]
evaluation_interval: 5s
tests:
  - name: A leader that is away for a moment is no alert, and one that stays away is; nor is a group that needs none
    interval: 5s
    input_series:
      - series: faultlab_system_has_leader{namespace="lab", kind="RaftCluster", system="short"}
        values: 1 0 1x20
      - series: faultlab_system_has_leader{namespace="lab", kind="RaftCluster", system="long"}
        values: 1 0x20
      - series: faultlab_system_has_leader{namespace="lab", kind="PaxosGroup", system="equals"}
        values: 0x20
    alert_rule_test:
      - alertname: FaultlabNoLeader
        eval_time: 10s
      - alertname: FaultlabNoLeader
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, namespace: lab, kind: RaftCluster, system: long}
            exp_annotations:
              summary: RaftCluster lab/long has no leader
              description: Most members have not agreed on one for 10 s, so no write is acknowledged. Expected while no majority can talk.

  - name: One election is no alert, four are
    interval: 5s
    input_series:
      - series: faultlab_raft_term{namespace="lab", system="calm", pod="calm-0"}
        values: 1x10 2x20
      - series: faultlab_raft_term{namespace="lab", system="flaps", pod="flaps-0"}
        values: 1 2 3 4 5 5x20
      - series: faultlab_raft_term{namespace="lab", system="flaps", pod="flaps-1"}
        values: 1 2 3 4 5 5x20
    alert_rule_test:
      - alertname: FaultlabLeaderFlaps
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: lab, system: flaps}
            exp_annotations:
              summary: lab/flaps had 4 elections in 5 minutes
              description: Heartbeats come too late. Look for faults that come and go, a slow disk, or too little CPU.

  - name: Who is far behind the most advanced member is named
    interval: 5s
    input_series:
      - series: faultlab_raft_commit_index{namespace="lab", system="demo", pod="demo-0"}
        values: 5000x20
      - series: faultlab_raft_commit_index{namespace="lab", system="demo", pod="demo-1"}
        values: 100x20
      - series: faultlab_raft_applied_index{namespace="lab", system="demo", pod="demo-0"}
        values: 4990x20
      - series: faultlab_raft_applied_index{namespace="lab", system="demo", pod="demo-1"}
        values: 100x20
      - series: faultlab_raft_applied_index{namespace="lab", system="other", pod="other-0"}
        values: 1x20
    alert_rule_test:
      - alertname: FaultlabCommitLag
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: lab, system: demo, pod: demo-1}
            exp_annotations:
              summary: demo-1 is 4900 entries behind lab/demo
              description: It is cut off, paused, or too slow to keep up.

  - name: A disk that takes 5 ms is no alert, one that takes 250 ms is
    interval: 5s
    input_series:
      - series: faultlab_disk_job_seconds_bucket{namespace="lab", system="demo", pod="demo-0", le="0.005"}
        values: 0+10x30
      - series: faultlab_disk_job_seconds_bucket{namespace="lab", system="demo", pod="demo-0", le="+Inf"}
        values: 0+10x30
      - series: faultlab_disk_job_seconds_bucket{namespace="lab", system="demo", pod="demo-1", le="0.1"}
        values: 0x30
      - series: faultlab_disk_job_seconds_bucket{namespace="lab", system="demo", pod="demo-1", le="0.25"}
        values: 0+100x30
      - series: faultlab_disk_job_seconds_bucket{namespace="lab", system="demo", pod="demo-1", le="+Inf"}
        values: 0+100x30
    alert_rule_test:
      - alertname: FaultlabSlowDisk
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: lab, system: demo, pod: demo-1}
            exp_annotations:
              summary: The disk of lab/demo-1 takes 248.5ms (p99)
              description: No write is acknowledged before it is on a majority's disks. Near the election timeout, leaders are deposed.

  - name: A run that passed is no alert, one that failed is
    interval: 5s
    input_series:
      - series: faultlab_run_verdict{namespace="lab", scenario="good", verdict="Pass"}
        values: 1x5
      - series: faultlab_run_verdict{namespace="lab", scenario="bad", verdict="Fail"}
        values: 1x5
    alert_rule_test:
      - alertname: FaultlabViolation
        eval_time: 10s
        exp_alerts:
          - exp_labels: {severity: critical, namespace: lab, scenario: bad, verdict: Fail}
            exp_annotations:
              summary: "Run lab/bad failed: an invariant was broken"
              description: The verdict's reasons and the report are on the lab's page.

  - name: A member that finds an invariant broken is heard
    interval: 5s
    input_series:
      - series: faultlab_violations_total{namespace="lab", kind="RaftCluster", system="sound"}
        values: 0x20
      - series: faultlab_violations_total{namespace="lab", kind="RaftCluster", system="broken"}
        values: 0 0 1x20
    alert_rule_test:
      - alertname: FaultlabPromiseBroken
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, namespace: lab, kind: RaftCluster, system: broken}
            exp_annotations:
              summary: A member of RaftCluster lab/broken detected a broken invariant
              description: The system's events on the lab's page say which, and where.
