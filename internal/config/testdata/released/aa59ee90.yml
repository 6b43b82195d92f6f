cluster: default
node: lb-1
token_file: /etc/doproxy/token
no_cloud: false
never_lead: false
digitalocean:
  url: https://api.digitalocean.com/
  allow_addresses: []
  metadata_url: ""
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
  launched_as: ""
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
  peer: ""
  roles:
    group:doproxy: admin
audit:
  file: /var/lib/doproxy/audit.log
  max_size_mib: 16
  files: 10
  syslog: ""
state_dir: /var/lib/doproxy
user_data_dir: /etc/doproxy/user-data
metrics_credentials_file: ""
name_server: ""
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
  bind_tls:
    - "*:443"
  stats: 127.0.0.1:8404
  maxconn: 0
  max_old_workers: 0
  memory_mib: 0
  log: /dev/log
  log_facility: local0
  log_level: notice
  user: haproxy
  group: haproxy
  hard_stop_after: 12h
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
  pinned_ips: [203.0.113.10]
  dns:
    - domain: example.com
      name: www
      ttl: 60
  trusted_proxies: [203.0.113.0/24]
  proxy_protocol: [10.132.0.0/20]
  strip_proxy_headers: false
  max_header_kib: 15
  max_connections_per_client: 0
  client_ca: ""
  client_ca_file: ""
  https:
    email: ""
    names: [www.example.com]
    directory: ""
    directory_ca: ""
    directory_ca_file: ""
    profile: ""
    hsts: 0s
    eab_key_id: ""
    eab_secret: ""
    eab_secret_file: ""
    dns_challenge: [shop.example.com]
    plain_http: [firmware.example.com]
    ciphers: modern
    custom_only: false
  fail_after: 300ms
  settle_after: 30s
  stale_after: 15s
  hold_down: 5s
notifications:
  webhooks:
    - name: chat
      url: https://example.com/doproxy
      secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=
      secret_file: ""
      format: standard
      types: [healing, pool.down]
      pools: [web]
      needs_action: false
      incidents: warning
      group: false
      routing_key: ""
      routing_key_file: ""
      headers: {Authorization: Bearer example}
  heartbeat_url: https://example.com/ping
load_balancers:
  count: 3
  region: nyc3
  size: s-1vcpu-1gb
  image: debian-13-x64
  ssh_keys: ["4711"]
  replace_after: 5m
  drain_timeout: 5m
  disabled: false
defaults:
  ssh_keys: ["4711"]
  project: shop
firewalls:
  managed: true
backups:
  url: https://ams3.digitaloceanspaces.com/acme/shop
  access_key_id: EXAMPLE
  secret_access_key_file: ""
  secret_access_key: example
  recipient: age1xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
  signing_key_file: ""
  signing_key: AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
  keep_days: 30
  disabled: false
pools:
  - name: web
    hostname_prefix: web
    desired: 0
    min: 0
    max: 20
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: debian-13-x64
      ssh_keys: []
      user_data: |
        #cloud-config
        packages: [nginx]
      vpc: ""
      ipv6: false
      monitoring: false
      backups: false
      project: ""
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
      health_host: localhost
      health_as_client: false
      health_port: 80
      health_status: 200-399
      check_interval: 2s
      fall: 3
      rise: 2
      slow_start: 0s
      maxconn: 0
      timeout: 30s
      protocol: http/1.1
      health_protocol: http/1.1
      health_plaintext: false
      request_headers: {}
      response_headers: {}
      maintenance:
        enabled: false
        page: ""
        page_file: ""
        retry_after: 5m
        allow: [198.51.100.0/24]
      error_page: ""
      error_page_file: ""
      rate_limit:
        requests: 100
        period: 10s
        exempt: [198.51.100.0/24]
      tcp_port: 0
      split:
        - pool: green
          weight: 0
          header: "X-Preview: green"
          cookie: preview=green
      target_only: false
      generation_affinity: false
      generation_cookie: ""
      sticky_cookie: SRV
      sticky_cookie_options:
        max_age: 24h
        same_site: lax
        domain: example.com
      hosts: []
      paths: []
      routes:
        - host: www.example.com
          path: /api
          exact: false
          match:
            methods: [GET, HEAD]
            headers: {X-Api-Version: "2"}
            headers_contain: {Accept: json}
            query: {beta: "1"}
          strip_prefix: false
          replace_prefix: /v2
          split: false
      redirects:
        - host: www.example.com
          path: /blog
          to: https://blog.example.com
          status: 308
          keep_path: false
      access:
        - path: /admin
          allow: [198.51.100.0/24]
          deny: []
          basic_auth: {}
          client_certificates: []
          except: [/admin/health]
          satisfy: all
          allow_preflight: false
      compression: false
      proxy_protocol: null
      request_id: ""
      max_body_mib: 0
      max_requests_per_client: 0
      abort_on_close: true
      request_headers_from: {X-Real-IP: client_ip}
      rules:
        - host: ""
          path: /api
          exact: false
          match: {methods: [GET], headers: {}, headers_contain: {}, query: {}}
          timeout: 1h
          client_timeout: 10m
          websocket_timeout: 1h
          request_headers: {}
          response_headers: {}
          add_response_headers: {}
          default_response_headers: {}
          success_only: false
          cors:
            allow_origins: ["https://app.example.com"]
            allow_methods: []
            allow_headers: []
            expose_headers: []
            allow_credentials: false
            max_age: 5s
          max_body_mib: 100
          rate_limit: {requests: 100, period: 10s, exempt: []}
          deny: false
        - path: /robots.txt
          respond:
            status: 200
            body: ""
            content_type: text/plain
      redirect_hosts: []
      https_only: false
      variables: {}
      remote_address: public
      plaintext_over_internet: false
      locality: none
      tls:
        ca_file: app-ca.pem
        server_name: app.internal
        accept_any: false
        system_ca: false
    policy:
      boot_deadline: 10m
      drain_deadline: 5m
      stream_drain_deadline: 30s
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
      guard: rollback
      checks:
        - path: /api/orders
          status: 200-299
      max_error_rate: 25%
      keep_previous: 0s
      canary:
        droplets: 1
        duration: 2m
        min_requests: 100
        deadline: 30m
    firewall:
      inbound:
        - protocol: tcp
          ports: 9100
          from: ["tag:monitoring"]
    healing:
      off: false
      unhealthy_after: 1m
      powered_off: power-on
      outliers: eject
  ##- name: shop
  ##  worker: false
  ##  template:
  ##    container:
  ##      image: registry.example.com/shop/web:v1
  ##      command: [bin/server]
  ##      entrypoint: [bin/docker-entrypoint]
  ##      memory: 512m
  ##      init: true
  ##      stop_signal: SIGTERM
  ##      port: 3000
  ##      env: {LOG_LEVEL: info}
  ##      env_file: settings.env
  ##      registry:
  ##        server: registry.example.com
  ##        username: ci
  ##        password_file: registry.token
  ##      release_command: [bin/migrate]
  ##      release_timeout: 10m
  ##      secrets_file: shop.env
  ##      host_scripts:
  ##        setup: apt-get install -y rsyslog
  ##        shutdown: systemctl restart rsyslog
  ##        secrets: []
  ##      jobs:
  ##        - name: cleanup
  ##          cron: "0 3 * * *"
  ##          time_zone: Europe/Berlin
  ##          command: [bin/cleanup]
  ##          timeout: 1h
  ##  backend: {hosts: [shop.example.com]}
  ##- name: shop-jobs
  ##  worker: true
  ##  template:
  ##    container:
  ##      image: registry.example.com/shop/web:v1
  ##      command: [bin/jobs]
  ##      health_command: [bin/jobs-check]
  ##- name: blog
  ##  members:
  ##    tag: blog
  ##    addresses: []
  ##  backend: {hosts: [blog.example.com]}
