#cloud-config
# User data for a droplet that is to be one of doproxy's load balancers, on
# Debian 12 or 13 or Ubuntu 24.04:
#
#   doctl compute droplet create lb-2 --region nyc3 --size s-1vcpu-1gb \
#     --image debian-13-x64 --enable-ipv6 --vpc-uuid UUID --ssh-keys ID \
#     --user-data-file cloud-init.yml
#
# Fill in what is in <ANGLE BRACKETS> first. Droplets of one cluster take the same
# file: name and addresses come from DigitalOcean's metadata service. When the
# first three are up: `doproxy cluster init` on one, `doproxy cluster token` there,
# and `doproxy cluster join` with a token on each other.
#
# Whoever is root on the droplet can read its user data, for as long as the
# droplet lives, and so the token. To keep it out, leave the token's entry away
# and copy /etc/doproxy/token there by hand: the agent tries again until it is there.

write_files:
  - path: /etc/doproxy/token
    permissions: "0600"
    content: |
      <DIGITALOCEAN TOKEN, READ AND WRITE>
  - path: /etc/doproxy/doproxy.yml
    permissions: "0600"
    content: |
      cluster: <CLUSTER>
      token_file: /etc/doproxy/token
      store: raft
      # The cluster's first node writes these; afterwards `doproxy apply` changes them.
      limits:
        droplets: 20
        cost_hourly: 0.50
      ingress:
        reserved_ips:
          - <RESERVED IP>
  - path: /usr/local/sbin/doproxy-install
    permissions: "0755"
    content: |
      #!/bin/sh
      # Where the program is, and its SHA-256; where the files of deploy/ are.
      binary=<URL OF THE DOPROXY BINARY FOR LINUX>
      sha256=<ITS SHA-256>
      deploy=<URL OF THE FOLDER DEPLOY, WITHOUT A FINAL SLASH>
      set -eu
      # On first boot DigitalOcean's droplet agent may hold apt's lock, and cloud-init's own "packages" would try only once.
      export DEBIAN_FRONTEND=noninteractive
      tries=0
      until apt-get -qq update && apt-get -qq install -y haproxy curl; do
        tries=$((tries + 1))
        [ "$tries" -lt 120 ] || exit 1
        sleep 5
      done

      get() { curl -fsSL --retry 10 --retry-connrefused -o "$2.new" "$1" && chmod "$3" "$2.new" && mv "$2.new" "$2"; }

      curl -fsSL --retry 10 --retry-connrefused -o /usr/bin/doproxy.new "$binary"
      echo "$sha256  /usr/bin/doproxy.new" | sha256sum -c --quiet
      chmod 755 /usr/bin/doproxy.new
      mv /usr/bin/doproxy.new /usr/bin/doproxy

      mkdir -p /etc/systemd/system/haproxy.service.d
      get "$deploy/doproxy-node-setup" /usr/local/sbin/doproxy-node-setup 755
      for unit in doproxy.service doproxy-check.socket doproxy-check@.service; do
        get "$deploy/$unit" "/etc/systemd/system/$unit" 644
      done
      get "$deploy/haproxy-override.conf" /etc/systemd/system/haproxy.service.d/doproxy.conf 644

      # It creates the user doproxy, without which HAProxy would not start again.
      # Name each reserved IPv6 address: --reserved-ipv6 ADDRESS.
      /usr/local/sbin/doproxy-node-setup
      systemctl daemon-reload
      systemctl restart haproxy
      systemctl enable --now doproxy

runcmd:
  - [/usr/local/sbin/doproxy-install]
