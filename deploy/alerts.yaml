# Defines alerting rules for Prometheus. docs/operations/monitoring.md describes how to scrape the metrics.
groups:
  - name: portolan
    rules:
      - alert: PortolanAgentDown
        expr: up{job="portolan"} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "No agent answers on {{ $labels.instance }}: names and checks of that host are lost"
      - alert: PortolanEngineLost
        expr: consul_registrator_engine_up == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "The Docker engine of {{ $labels.instance }} does not answer: new containers are not registered"
      - alert: PortolanServersUnhealthy
        expr: consul_autopilot_healthy == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "A server is ill; portolan operator raft list-peers and portolan members tell which"
      - alert: PortolanNoSpareServer
        expr: consul_autopilot_failure_tolerance == 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The next server that fails stops the cluster"
      - alert: PortolanServersUnreachable
        expr: rate(consul_client_rpc_failed[5m]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} gets no answers from its servers"
      - alert: PortolanRegistrationFails
        expr: rate(consul_registrator_error[5m]) > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "Containers of {{ $labels.instance }} cannot be registered; its log says why"
      - alert: PortolanLate
        expr: consul_runtime_event_loop_late_p99_ms > 100
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.instance }} is so busy that its agent answers late"
