explain:
  backup:
    - 'skipped: the container is exited (exit code 0); start it'
  broken:
    - 'skipped: the container is exited (exit code 1); start it'
  flaky:
    - 'restarts-flaky at host:7070, critical: restart loop: 5 starts within 5m0s, last exit code 1'
  metrics:
    - restarts-metrics at host:9090
dns:
  restarts-flaky: []
  restarts-metrics:
    - 'host:9090: prometheus:9090'
