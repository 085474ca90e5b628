# Prometheus alerting rules for the metrics of ko-tui status -o prometheus. See ko-tui.cron.
groups:
- name: ko-tui
  rules:
  - alert: KubeOvnProblem
    # Root causes only, including a missing or outdated admission policy. The alert has the finding's severity.
    expr: ko_tui_findings{severity=~"critical|warning", caused_by=""} > 0
    for: 6m
    annotations:
      summary: 'Kube-OVN: {{ $labels.key }} {{ $labels.object }}'
      description: Run ko-tui status for the cause and the next step.
  - alert: KubeOvnHealthUnknown
    expr: ko_tui_status == 3
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: The health of Kube-OVN is unknown
      description: Run ko-tui status to see what cannot be read.
  - alert: KubeOvnPartNotChecked
    expr: ko_tui_not_checked > 0
    for: 1h
    labels:
      severity: info
    annotations:
      summary: 'Not checked by ko-tui status: {{ $labels.part }}'
  - alert: KubeOvnCheckNotRunning
    expr: absent(ko_tui_last_run_timestamp_seconds) or time() - ko_tui_last_run_timestamp_seconds > 900
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: The cron job for ko-tui status has no recent result
