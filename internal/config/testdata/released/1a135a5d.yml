# Every key of doproxy.yml that released versions have.
cluster: default
node: lb-1
token_file: /etc/doproxy/token
never_lead: false
digitalocean:
  url: https://api.digitalocean.com/
  allow_addresses: []
store: raft
raft:
  address: 10.132.0.2:7477
  listen: 10.132.0.2:7477
  plain: false
  dead_after: 10m
etcd:
  endpoints:
    - http://127.0.0.1:2379
  username: ""
  password_file: ""
  ca_file: ""
  cert_file: ""
  key_file: ""
api:
  socket: /run/doproxy/doproxy.sock
  listen:
    - 127.0.0.1:7475
  tls:
    auto: false
    names: []
    cert_file: ""
    key_file: ""
    client_ca_file: ""
  http: 127.0.0.1:7476
  roles:
    group:doproxy: admin
audit:
  file: /var/lib/doproxy/audit.log
  max_size_mib: 16
  files: 10
  syslog: ""
state_dir: /var/lib/doproxy
user_data_dir: /etc/doproxy/user-data
lease_ttl: 2s
node_ttl: 2s
haproxy:
  mode: systemd
  binary: ""
  config_file: /etc/haproxy/haproxy.cfg
  template: ""
  admin_socket: /run/haproxy-admin.sock
  master_socket: /run/haproxy-master.sock
  check_socket: /run/doproxy-check.sock
  pid_file: /run/haproxy.pid
  bind:
    - "*:80"
  certificate: ""
  bind_tls: []
  stats: 127.0.0.1:8404
  maxconn: 0
  log: /dev/log
  log_facility: local0
  user: haproxy
  group: haproxy
  hard_stop_after: 5m
  audit_interval: 10s
  timeouts:
    connect: 4s
    client: 30s
    server: 30s
    queue: 10s
    http_request: 10s
    keep_alive: 30s
    tunnel: 1h
    check: 5s
fleet:
  poll_interval: 5s
  poll_interval_idle: 1m
  create_timeout: 30s
  settle: 30s
  remove_deadline: 30s
  backoff_min: 5s
  backoff_max: 5m
advertise:
  public_ipv4: ""
  public_ipv6: ""
  private_ipv4: 10.132.0.2
  droplet_id: 0
  region: ""
limits:
  droplets: 50
  cost_hourly: 0
  creates_hourly: 100
  leave_percent: 100
ingress:
  reserved_ips:
    - 203.0.113.10
  dns:
    - domain: example.com
      name: www
      ttl: 60
  fail_after: 300ms
  settle_after: 30s
  stale_after: 15s
  hold_down: 5s
pools:
  - name: web
    hostname_prefix: web
    desired: 0
    min: 0
    max: 20
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: debian-12-x64
      ssh_keys: []
      user_data: |
        #cloud-config
        packages: [nginx]
      vpc: ""
      ipv6: false
      monitoring: false
      tags: []
      variants:
        - name: small
          size: s-2vcpu-4gb
          capacity: 2
          share: 2
        - name: large
          region: nyc1
          size: s-4vcpu-8gb
          capacity: 4
          weight: 100
          priority: 1
    backend:
      port: 80
      balance: roundrobin
      health_path: /
      check_interval: 2s
      fall: 3
      rise: 2
      maxconn: 0
      hosts: []
      paths: []
      variables: {}
      remote_address: public
      plaintext_over_internet: false
      locality: none
      tls:
        ca_file: app-ca.pem
        server_name: app.internal
    policy:
      boot_deadline: 10m
      drain_deadline: 5m
      scale_in_order: newest
      placement: shares
    autoscaling:
      mode: advise
      requests_per_second: 100
      concurrency: 50
      target_utilization: 0.78
      tolerance: 0.05
      stabilization_window: 5m
      scale_in_percent: 50
      scale_out_percent: 0
      metrics:
        - type: prometheus
          target: 500
          url: http://10.132.0.9:9090
          query: sum(rabbitmq_queue_messages_ready)
      steps:
        - utilization: 0.95
          add: 2
        - utilization: 1.5
          add_percent: 50
      schedules:
        - name: workdays
          cron: "0 8 * * 1-5"
          time_zone: Europe/Berlin
          duration: 10h
          min: 4
          max: 12
      seasonal: false
      idle_timeout: 0s
    rollout:
      start: automatic
      max_surge: 25%
      max_unavailable: 0
      min_healthy_time: 30s
      healthy_deadline: 10m
      weight_ramp: 10s
      canary:
        droplets: 1
        duration: 2m
        min_requests: 100
        deadline: 30m
    healing:
      off: false
      unhealthy_after: 1m
      powered_off: power-on
      outliers: eject
  - name: api
    template:
      region: fra1
      size: s-1vcpu-1gb
      image: 200000001
      user_data_file: web.yml
    backend:
      paths: [/api]
      tls:
        ca: |
          -----BEGIN CERTIFICATE-----
          MIIBhTCCASugAwIBAgIUENjCSM3pEgMErteheMLTJ9RVnx0wCgYIKoZIzj0EAwIw
          FzEVMBMGA1UEAwwMZG9wcm94eSB0ZXN0MCAXDTI2MTIyMzE2MjA1NVoYDzIxMjYx
          MTI5MTYyMDU1WjAXMRUwEwYDVQQDDAxkb3Byb3h5IHRlc3QwWTATBgcqhkjOPQIB
          BggqhkjOPQMBBwNCAAR7reAdINz3OMmO7zv7MTSi1GRrqr3lniU+mf6n/DrozhsI
          GDr1M4ZGLgusJqUYispFeiUBC04eyY1/5hBfA+eco1MwUTAdBgNVHQ4EFgQUhwNK
          Bal8CJWAZCuZQA3bZ0uQcLkwHwYDVR0jBBgwFoAUhwNKBal8CJWAZCuZQA3bZ0uQ
          cLkwDwYDVR0TAQH/BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiEAsK3zWKKBhGvV
          4iBda9uB7F0/Vu7XSwzGs4IRptsPxpoCIDBGr8vDjTVLtErR4kPPj1ttb7iqwdpt
          TDWfko2tDHtW
          -----END CERTIFICATE-----
        server_name: app.internal
  - name: jobs
    template:
      region: fra1
      size: s-1vcpu-1gb
      image: debian-12-x64
      user_data_source: file:web.yml
    backend:
      paths: [/jobs]
