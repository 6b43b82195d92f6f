# Backup of doproxy's pools and settings.
# cluster: demo
# uid: 01JUID
# time: 2026-03-01T12:00:00Z
# Restore it with: doproxy restore -f FILE
# If the store is permanently lost, first run: doproxy rebuild --from-cloud --uid 01JUID
backup:
  cluster: "demo"
  uid: "01JUID"
  time: "2026-03-01T12:00:00Z"
limits:
  droplets: 50
  cost_hourly: 0.5
  creates_hourly: 20
ingress:
  reserved_ips:
    - "45.55.96.47"
    - "45.55.96.48"
    - "2604:a880:800:14::42"
  dns:
    - domain: example.com
      name: www
    - domain: example.com
      name: "@"
      ttl: 30
  fail_after: 1s
pools:
  - name: web
    hostname_prefix: auto-nginx
    desired: 2
    min: 1
    max: 200
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: ubuntu-24-04-x64
      user_data: |
        #cloud-config
        packages: [nginx]
    backend:
      port: 80
