# doproxy agent configuration: /etc/doproxy/doproxy.yml.
#
# Commented-out keys show their defaults. Uncomment a key to change it.
# `doproxy help docs/configuration.md` explains every key.

# Cluster name. All nodes of a cluster use the same name and store.
#cluster: default

# This node's name in the cluster. The default is the hostname's first label.
#node: lb-1

# File (mode 0600) that contains only a read/write DigitalOcean token.
# The environment variable DOPROXY_TOKEN overrides it.
token_file: /etc/doproxy/token
# If true, this node runs without DigitalOcean. Remove token_file to use it.
#no_cloud: false
# If true, this node only serves traffic: it never becomes leader and needs no token.
#never_lead: false
#digitalocean:
#  url: https://api.digitalocean.com/
#  # Private ranges outside their VPC that droplets may use.
#  allow_addresses: []
#  # Droplet metadata service, for `doproxy setup`.
#  metadata_url: ""

# Inventory store: raft, which is built in (`doproxy cluster init` on the first
# node, `doproxy cluster join` on the others), or your own etcd.
#store: raft
#raft:
#  # Address advertised to other members. The default is port 7477 of
#  # advertise.private_ipv4, which doproxy-node-setup fills in.
#  address: 10.132.0.2:7477
#  listen: 10.132.0.2:7477
#  # Disables TLS. Only allowed if all members are on this machine.
#  plain: false
#  # Time until an unresponsive member is removed, provided that three remain.
#  dead_after: 10m

# For store: etcd. List every etcd member.
#etcd:
#  endpoints:
#    - http://127.0.0.1:2379
#  username: ""
#  password_file: ""
#  ca_file: ""
#  cert_file: ""
#  key_file: ""
#  # Set by doproxy launch --store etcd.
#  launched_as: ""

#api:
#  # Unix socket for the local CLI.
#  socket: /run/doproxy/doproxy.sock
#  # gRPC and JSON over HTTP, authenticated by token (doproxy token create). Non-loopback addresses require tls.
#  listen:
#    - 127.0.0.1:7475
#  tls:
#    # Use a certificate from the cluster's CA (doproxy client-cert authority > ca.crt), or set cert_file and key_file.
#    auto: false
#    names: []
#    cert_file: ""
#    key_file: ""
#    client_ca_file: ""
#  # Web UI, /healthz and /metrics.
#  http: 127.0.0.1:7476
#  # Where other nodes query traffic statistics and access logs. The default is port 7478 of the private address.
#  peer: ""
#  # Roles (RBAC) for callers without a token: local users and groups on the socket, and client
#  # certificates. Root always has full access.
#  roles:
#    group:doproxy: admin

# Audit log of API changes and denied calls: docs/audit.md.
#audit:
#  file: /var/lib/doproxy/audit.log
#  max_size_mib: 16
#  files: 10
#  # Also send entries to syslog: local, or a URL such as udp://10.132.0.9:514.
#  syslog: ""

#state_dir: /var/lib/doproxy
# Directory for files referenced by a pool's user_data_source.
#user_data_dir: /etc/doproxy/user-data
# Credentials (netrc format) for the Prometheus servers in autoscaling.metrics.
#metrics_credentials_file: ""
# DNS server used to check names before ordering certificates. The default is the system resolver.
#name_server: ""

# Time until an unresponsive leader, or node, is considered down.
#lease_ttl: 2s
#node_ttl: 2s

#haproxy:
#  # systemd: haproxy.service runs it; managed: the agent starts it.
#  mode: systemd
#  # Path to the HAProxy binary, if it is not in PATH or /usr/sbin.
#  binary: ""
#  # Defaults to the file set in HAProxy's systemd drop-in.
#  config_file: /etc/haproxy/haproxy.cfg
#  # Custom Go template to use instead of the built-in one.
#  template: ""
#  admin_socket: /run/haproxy-admin.sock
#  master_socket: /run/haproxy-master.sock
#  # doproxy-check.socket, which validates files that only root can read.
#  check_socket: /run/doproxy-check.sock
#  pid_file: /run/haproxy.pid
#  # HTTP listen addresses.
#  bind:
#    - "*:80"
#  # TLS termination is enabled by ingress.https, or by your own certificate (PEM with chain and key).
#  certificate: ""
#  bind_tls:
#    - "*:443"
#  stats: 127.0.0.1:8404
#  # With 0, the limits follow the memory of the machine.
#  maxconn: 0
#  max_old_workers: 0
#  memory_mib: 0
#  log: /dev/log
#  log_facility: local0
#  # notice logs failed requests; info writes a full access log.
#  log_level: notice
#  user: haproxy
#  group: haproxy
#  hard_stop_after: 12h
#  audit_interval: 10s
#  timeouts:
#    connect: 4s
#    client: 30s
#    server: 30s
#    queue: 10s
#    http_request: 10s
#    keep_alive: 30s
#    tunnel: 1h
#    check: 5s

#fleet:
#  poll_interval: 5s
#  poll_interval_idle: 1m
#  create_timeout: 30s
#  settle: 30s
#  remove_deadline: 30s
#  backoff_min: 5s
#  backoff_max: 5m

# This node's addresses and droplet ID, required for reserved IPs and DNS
# records. doproxy-node-setup fills them in.
#advertise:
#  public_ipv4: ""
#  public_ipv6: ""
#  private_ipv4: 10.132.0.2
#  droplet_id: 0
#  region: ""

# The remaining sections are cluster-wide. They only provide initial values:
# to change them later, run `doproxy apply`.

# Safety limits; 0 means unlimited.
#limits:
#  # Total droplets across all pools.
#  droplets: 50
#  # Total hourly cost in US dollars.
#  cost_hourly: 0
#  # Droplets created in any hour.
#  creates_hourly: 100
#  # Percentage of a pool that may be removed concurrently.
#  leave_percent: 100

# How traffic reaches the load balancers. The lists are examples, not defaults.
#ingress:
#  # Reserved IPs (floating IPs) that fail over between healthy nodes.
#  reserved_ips:
#    - 203.0.113.10
#  # Reserved IPs to keep even if a later file omits them. Only "reserved_ips: []" removes them.
#  pinned_ips: [203.0.113.10]
#  # DNS failover: the A and AAAA records of these names point to the healthy nodes.
#  dns:
#    - domain: example.com
#      name: www
#      ttl: 60
#  # Proxies or CDNs that are trusted to report the client IP in headers.
#  trusted_proxies: [203.0.113.0/24]
#  # Proxies that send the PROXY protocol.
#  proxy_protocol: [10.132.0.0/20]
#  # Remove X-Forwarded-For, X-Real-IP and similar headers that clients send. trusted_proxies are exempt.
#  strip_proxy_headers: true
#  # Maximum size of request headers, in KiB.
#  max_header_kib: 15
#  # Connections that one client may have to each load balancer. 0 is no limit.
#  max_connections_per_client: 0
#  # CAs of the client certificates that backend.access can require.
#  client_ca: ""
#  client_ca_file: ""
#  # Automatic TLS certificates (ACME) for the hosts of all pools, or for these names. Wildcards are supported.
#  https:
#    # An optional contact for the CA. Let's Encrypt rejects addresses at example.com, and sends no expiry mail.
#    email: ""
#    names: [www.example.com]
#    # An ACME server other than Let's Encrypt, and the CA to verify it with, inline or as a file.
#    directory: ""
#    directory_ca: ""
#    directory_ca_file: ""
#    profile: ""
#    # HSTS max-age: how long browsers must use HTTPS only.
#    hsts: 0s
#    # External account binding (EAB), which CAs such as ZeroSSL require: the key ID, and the HMAC key inline or in a file.
#    eab_key_id: ""
#    eab_secret: ""
#    eab_secret_file: ""
#    # Further names, validated with DNS-01 at DigitalOcean, so that they need not resolve to the cluster yet.
#    dns_challenge: [shop.example.com]
#    # Hosts that are not redirected to HTTPS.
#    plain_http: [firmware.example.com]
#    # TLS ciphers: modern, or compatible for old clients.
#    ciphers: modern
#    # Serve only the certificates of `doproxy https add`, and order none.
#    custom_only: false
#  # How long a node must be unhealthy before its addresses fail over.
#  fail_after: 300ms
#  # How long it must be healthy again before it receives addresses.
#  settle_after: 30s
#  # How long it may lag behind the inventory.
#  stale_after: 15s
#  # Minimum time between two moves of the same address.
#  hold_down: 5s

# Webhooks for events. Generate a secret with: echo whsec_$(openssl rand -base64 32)
#notifications:
#  webhooks:
#    - name: chat
#      url: https://example.com/doproxy
#      # Signing secret, inline or as a file.
#      secret: whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=
#      secret_file: ""
#      # Payload: the event as JSON (standard), slack, discord, ntfy, pagerduty or alertmanager.
#      format: standard
#      # Filters: by event type, by pool, or only events that need action.
#      types: [healing, pool.down]
#      pools: [web]
#      needs_action: false
#      # Send incidents of at least this severity instead of events: critical, warning or info.
#      incidents: warning
#      # In the standard format, send incidents that start together as one notification.
#      group: false
#      # PagerDuty's integration key, inline or as a file.
#      routing_key: ""
#      routing_key_file: ""
#      # Extra request headers. Their values are secrets.
#      headers: {Authorization: Bearer example}
#  # A dead man's switch, requested every minute.
#  heartbeat_url: https://example.com/ping

# The leader replaces lost load balancers, and rolls out a changed count, size or
# image. `doproxy launch` sets this. Omitted keys keep their values.
#load_balancers:
#  count: 3
#  region: nyc3
#  size: s-1vcpu-1gb
#  image: debian-13-x64
#  ssh_keys: ["4711"]
#  replace_after: 5m
#  drain_timeout: 5m
#  disabled: false

# Values for pools that do not set their own.
#defaults:
#  # SSH keys for new droplets of pools without template.ssh_keys: ids or fingerprints.
#  ssh_keys: ["4711"]
#  # DigitalOcean project for load balancers, reserved IPs and pools: a name or an ID.
#  project: shop

# Keep cloud firewall rules in sync with the pools: docs/firewalls.md.
#firewalls:
#  managed: true

# Automatic backups: docs/disaster-recovery.md. `doproxy backup enable` creates the keys and stores
# this section, so it need not be in a file. The values are placeholders.
#backups:
#  url: https://ams3.digitaloceanspaces.com/acme/shop
#  access_key_id: EXAMPLE
#  secret_access_key_file: ""
#  secret_access_key: example
#  recipient: age1xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
#  signing_key_file: ""
#  signing_key: AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
#  keep_days: 30
#  disabled: false

# Pools are created if the cluster does not have them yet. To change them later,
# use `doproxy scale` and `doproxy apply`.
pools:
  - name: web
    #hostname_prefix: web
    #desired: 0
    #min: 0
    # Hard limit on the number of billed droplets.
    #max: 20
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: debian-13-x64
      # SSH key IDs or fingerprints.
      #ssh_keys: []
      # cloud-init user data for new droplets. Alternatives: user_data_file, or user_data_source (such as
      # file:web.yml), which the leader reads locally so that the data is never stored.
      user_data: |
        #cloud-config
        packages: [nginx]
      #vpc: ""
      #ipv6: false
      #monitoring: false
      #backups: false
      #project: ""
      #tags: []
      # Mixed droplet sizes or regions in one pool: docs/configuration.md. Variants inherit omitted
      # keys from the template. These are examples, not defaults.
      #variants:
      #  - name: small
      #    size: s-2vcpu-4gb
      #    # Relative capacity. If no variant sets it, the number of vCPUs is used.
      #    capacity: 2
      #    share: 2
      #  - name: large
      #    region: nyc1
      #    size: s-4vcpu-8gb
      #    capacity: 4
      #    weight: 100
      #    priority: 1
    # Application port, health checks, routing and HTTP options.
    #backend:
    #  port: 80
    #  balance: roundrobin
    #  health_path: /
    #  health_host: localhost
    #  # The default is true in a pool that is created with a container.
    #  health_as_client: false
    #  health_port: 80
    #  health_status: 200-399
    #  check_interval: 2s
    #  fall: 3
    #  rise: 2
    #  slow_start: 0s
    #  maxconn: 0
    #  timeout: 30s
    #  protocol: http/1.1
    #  health_protocol: http/1.1
    #  health_plaintext: false
    #  # Headers to set on requests and responses. An empty value removes the header.
    #  request_headers: {}
    #  response_headers: {}
    #  # Maintenance mode: serve this page instead of the application. Example values.
    #  maintenance:
    #    enabled: false
    #    page: ""
    #    page_file: ""
    #    retry_after: 5m
    #    allow: [198.51.100.0/24]
    #  # Custom error page for when no droplet is available.
    #  error_page: ""
    #  error_page_file: ""
    #  # Rate limiting per client, on each load balancer. Example values.
    #  rate_limit:
    #    requests: 100
    #    period: 10s
    #    exempt: [198.51.100.0/24]
    #  # TCP (layer 4) load balancing on this port of each load balancer.
    #  tcp_port: 0
    #  # Sticky sessions: the name of the cookie that pins a client to a droplet.
    #  split:
    #    - pool: green
    #      weight: 0
    #      header: "X-Preview: green"
    #      cookie: preview=green
    #  target_only: false
    #  # The default is true in a container pool.
    #  generation_affinity: false
    #  generation_cookie: ""
    #  sticky_cookie: SRV
    #  sticky_cookie_options:
    #    max_age: 24h
    #    same_site: lax
    #    domain: example.com
    #  hosts: []
    #  paths: []
    #  routes:
    #    - host: www.example.com
    #      path: /api
    #      exact: false
    #      match:
    #        methods: [GET, HEAD]
    #        headers: {X-Api-Version: "2"}
    #        headers_contain: {Accept: json}
    #        query: {beta: "1"}
    #      strip_prefix: false
    #      replace_prefix: /v2
    #      split: false
    #  redirects:
    #    - host: www.example.com
    #      path: /blog
    #      to: https://blog.example.com
    #      status: 308
    #      keep_path: false
    #  access:
    #    - path: /admin
    #      allow: [198.51.100.0/24]
    #      deny: []
    #      basic_auth: {}
    #      client_certificates: []
    #      except: [/admin/health]
    #      satisfy: all
    #      allow_preflight: false
    #  compression: false
    #  proxy_protocol: null
    #  request_id: ""
    #  max_body_mib: 0
    #  max_requests_per_client: 0
    #  abort_on_close: true
    #  request_headers_from: {X-Real-IP: client_ip}
    #  # Options for some requests: see docs/path-rules.md.
    #  rules:
    #    - host: ""
    #      path: /api
    #      exact: false
    #      match: {methods: [GET], headers: {}, headers_contain: {}, query: {}}
    #      timeout: 1h
    #      client_timeout: 10m
    #      websocket_timeout: 1h
    #      request_headers: {}
    #      response_headers: {}
    #      add_response_headers: {}
    #      default_response_headers: {}
    #      success_only: false
    #      cors:
    #        allow_origins: ["https://app.example.com"]
    #        allow_methods: []
    #        allow_headers: []
    #        expose_headers: []
    #        allow_credentials: false
    #        max_age: 5s
    #      max_body_mib: 100
    #      rate_limit: {requests: 100, period: 10s, exempt: []}
    #      deny: false
    #    - path: /robots.txt
    #      respond:
    #        status: 200
    #        body: ""
    #        content_type: text/plain
    #  redirect_hosts: []
    #  https_only: false
    #  variables: {}
    #  # Multi-region: how to reach droplets in other regions, and whether to prefer local ones.
    #  remote_address: public
    #  plaintext_over_internet: false
    #  locality: none
    #  # TLS to the droplets. Example values.
    #  tls:
    #    ca_file: app-ca.pem
    #    server_name: app.internal
    #    accept_any: false
    #    system_ca: false
    #policy:
    #  boot_deadline: 10m
    #  drain_deadline: 5m
    #  stream_drain_deadline: 30s
    #  scale_in_order: newest
    #  # How the next droplet's variant is chosen: priority (default), cheapest, shares or spread.
    #  placement: shares
    # Autoscaling between min and max: docs/autoscaling.md. The per-droplet capacities and the
    # lists are examples, not defaults.
    #autoscaling:
    #  # advise only recommends a size, out-only only adds droplets, and on adds and removes them.
    #  mode: advise
    #  # Capacity of one droplet at full utilization: requests per second and concurrent requests.
    #  requests_per_second: 100
    #  concurrency: 50
    #  target_utilization: 0.78
    #  tolerance: 0.05
    #  # Scale-in delay: how long the load must stay low before droplets are removed.
    #  stabilization_window: 5m
    #  # Maximum percentage of the pool to remove, or add, per minute.
    #  scale_in_percent: 50
    #  scale_out_percent: 0
    #  metrics:
    #    - type: prometheus
    #      target: 500
    #      url: http://10.132.0.9:9090
    #      query: sum(rabbitmq_queue_messages_ready)
    #  steps:
    #    - utilization: 0.95
    #      add: 2
    #    - utilization: 1.5
    #      add_percent: 50
    #  schedules:
    #    - name: workdays
    #      cron: "0 8 * * 1-5"
    #      time_zone: Europe/Berlin
    #      duration: 10h
    #      min: 4
    #      max: 12
    #  seasonal: false
    #  # Scale to zero after this much idle time, if min is 0. 0s disables it.
    #  idle_timeout: 0s
    # Rolling updates after a template change: docs/deployments.md. Amounts are counts or percentages.
    #rollout:
    #  # manual waits for `doproxy rollout resume`.
    #  start: automatic
    #  max_surge: 25%
    #  max_unavailable: 0
    #  min_healthy_time: 30s
    #  healthy_deadline: 10m
    #  weight_ramp: 10s
    #  guard: rollback
    #  # Up to 5 requests that must succeed after a change (an example). Without them, doproxy chooses a page to probe.
    #  checks:
    #    - path: /api/orders
    #      status: 200-299
    #  max_error_rate: 5%
    #  # The default is 10m in a container pool.
    #  keep_previous: 0s
    #  # Canary release: evaluate a few new droplets before replacing the rest. Disabled without this key.
    #  canary:
    #    droplets: 1
    #    duration: 2m
    #    min_requests: 100
    #    deadline: 30m
    # With firewalls.managed, droplets admit only the load balancers and these sources (an example).
    #firewall:
    #  inbound:
    #    - protocol: tcp
    #      ports: 9100
    #      from: ["tag:monitoring"]
    # Self-healing: how to handle serving droplets that fail.
    #healing:
    #  off: false
    #  unhealthy_after: 1m
    #  powered_off: power-on
    #  outliers: eject
  # Examples of other kinds of pools: docs/containers.md and docs/existing-servers.md.
  ##- name: shop
  ##  worker: false
  ##  ephemeral_data: false
  ##  max_severity: critical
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
