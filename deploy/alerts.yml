# Prometheus alert rules: load this file under rule_files. Each scrape job whose name starts with "doproxy" is treated as one cluster:
#
#   scrape_configs:
#     - job_name: doproxy
#       static_configs: [{targets: ["10.0.0.2:7476", "10.0.0.3:7476"]}] # api.http of every load balancer
#       authorization: {credentials_file: /etc/prometheus/doproxy.token} # doproxy token create --name prometheus --role viewer
#
# Critical alerts should page the on-call engineer. Warnings can wait for working hours.
# Alerts about the outage of a pool take their severity from its max_severity, by a join with doproxy_pool_max_severity.
groups:
  - name: doproxy
    rules:
      - alert: DoproxyUnreachable
        expr: max by (job) (up{job=~"doproxy.*"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot reach any load balancer of {{ $labels.job }}. The site may be down.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/disaster-recovery.md#all-load-balancers-are-lost
      - alert: DoproxyWithoutLeader
        expr: sum by (job) (doproxy_leader) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader. Scaling, droplet replacement and reserved IP failover are suspended.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#the-store-has-no-leader
      - alert: DoproxyStoreReadOnly
        expr: max by (job) (doproxy_store_writable) == 0 and max by (job) (doproxy_store_in_step) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The store is read-only. Scaling, droplet replacement and reserved IP failover are suspended.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#the-store-is-read-only
      - alert: DoproxyNodeSilent
        expr: max by (job, node) (doproxy_conditions{type="node.silent"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Load balancer {{ $labels.node }} has been unresponsive for five minutes. The other nodes take over its work.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#a-node-is-unresponsive
      - alert: DoproxyHAProxyDown
        expr: doproxy_haproxy_running == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: HAProxy is not running on {{ $labels.instance }}.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#haproxy-is-down
      - alert: DoproxyHAProxyRefusesConfiguration
        expr: doproxy_haproxy_refused == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: HAProxy on {{ $labels.instance }} rejected its new configuration and is still serving the previous one.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#haproxy-rejects-its-configuration
      - alert: DoproxyReservedIPWithoutHolder
        expr: max by (job, type) (doproxy_conditions{type=~"ingress[.](stays|failing|foreign|missing)"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A reserved IP is not assigned to a healthy load balancer ({{ $labels.type }}). See `doproxy status`.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#reserved-ips-and-dns
      # A new pool gets ten minutes for its first droplets to start serving. One that a traffic split bypasses is only degraded.
      - alert: DoproxyPoolDown
        expr: |-
          (max by (job, pool) (doproxy_pool_healthy) == 0)
            * on (job, pool) group_left (severity)
              (group by (job, pool, severity) (doproxy_pool_max_severity) or on (job, pool) group by (job, pool) (doproxy_pool_healthy))
            and on (job, pool) max by (job, pool) (doproxy_pool_desired) > 0
            and on (job, pool) max by (job, pool) (doproxy_pool_desired offset 10m) > 0
            unless on (job, pool) doproxy_conditions{type="pool.degraded"}
        for: 1m
        labels: {severity: '{{ or $labels.severity "critical" }}'}
        annotations:
          summary: Pool {{ $labels.pool }} has no healthy droplets. Its clients get errors.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#pools-and-droplets
      - alert: DoproxyHighErrorRate
        expr: |-
          (sum by (job, pool) (rate(doproxy_pool_errors_total{class="5xx"}[2m])) >= 0.5)
            / sum by (job, pool) (rate(doproxy_pool_requests_total[2m]))
            * on (job, pool) group_left (severity)
              (group by (job, pool, severity) (doproxy_pool_max_severity) or on (job, pool) group by (job, pool) (doproxy_pool_requests_total))
            >= 0.05
            unless on (job, pool) max_over_time(doproxy_conditions{type=~"pool[.](down|empty|maintenance)"}[2m])
        for: 2m
        labels: {severity: '{{ or $labels.severity "critical" }}'}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the requests to pool {{ $labels.pool }} fail. See `doproxy logs --status 5xx`.'
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#pools-and-droplets
      # Adjust the threshold of one second to your application.
      - alert: DoproxyHighLatency
        expr: |-
          histogram_quantile(0.95, sum by (job, pool, le) (rate(doproxy_pool_response_duration_seconds_bucket[5m]))) > 1
            and sum by (job, pool) (rate(doproxy_pool_requests_total[5m])) >= 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p95 response time of pool {{ $labels.pool }} is {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#pools-and-droplets
      # Compares with the lowest desired size of the last 15 minutes, because a pool always lags while it scales out.
      - alert: DoproxyPoolShort
        expr: |-
          (max by (job, pool) (doproxy_pool_healthy) > 0)
            < min by (job, pool) (min_over_time(doproxy_pool_desired[15m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Pool {{ $labels.pool }} has had too few healthy droplets for 15 minutes (currently {{ $value }}). See `doproxy status`.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#pools-and-droplets
      - alert: DoproxyCertificateEnding
        expr: max by (job, type, pool, node) (doproxy_conditions{type=~"certificate[.]ending|https[.]ending"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A TLS certificate expires soon and has not been renewed. See `doproxy status`.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/https.md#certificate-problems
      - alert: DoproxyCertificateProblem
        expr: max by (job, type, node) (doproxy_conditions{type=~"certificate[.]chain_incomplete|https[.]revocation_failed"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A TLS certificate lacks its intermediate, or could not be revoked. `doproxy status` names it.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/https.md#certificate-problems
      - alert: DoproxyCertificateEndsToday
        expr: min by (job, setting, name) (doproxy_certificate_expiry_timestamp_seconds) - time() < 86400
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The {{ $labels.setting }} certificate in {{ $labels.name }} expires within a day or has expired.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/https.md#certificate-problems
      - alert: DoproxyLimitNearlyUsed
        expr: |-
          max by (job, limit) (doproxy_limit_used{limit=~"droplets|cost_hourly"})
            / max by (job, limit) (doproxy_limit) > 0.9
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value | humanizePercentage }} of limits.{{ $labels.limit }} is used. At 100% pools stop growing.'
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#a-limit-is-reached
      - alert: DoproxyCloudRefuses
        expr: max by (job, type) (doproxy_conditions{type=~"cloud[.]unavailable|token[.]missing_scopes"}) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: DigitalOcean API requests have been failing for ten minutes ({{ $labels.type }}). Scaling, healing or failover may wait.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#digitalocean
      - alert: DoproxyPaused
        expr: max by (job, pool) (doproxy_conditions{type=~"cluster[.]paused|pool[.]paused"}) > 0
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: Changes have been paused for 12 hours. Scaling and droplet replacement are suspended until `doproxy resume`.
          runbook_url: https://github.com/doproxy/doproxy/blob/main/docs/troubleshooting.md#pause-all-changes
