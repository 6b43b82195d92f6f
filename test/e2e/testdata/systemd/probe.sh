#!/bin/bash
# Runs on the machine that boot.sh starts. What it finds goes to /result.
exec >/result/log 2>&1
retry() { # COMMAND: until it succeeds, for a minute
	for _ in {1..120}; do
		if eval "$1"; then return 0; fi
		sleep 0.5
	done
	echo "gave up: $1"
	return 1
}
is_running() { doproxy status | grep 'haproxy: running' >/dev/null; }
reloads() { doproxy status | sed -n 's/.*reloads: \([0-9]*\).*/\1/p'; }

dosim --listen 127.0.0.1:4000 >/result/dosim 2>&1 &
retry 'doproxy cluster init' && echo "store begun"
retry is_running && retry 'grep -q "Written by doproxy" /etc/haproxy/doproxy.cfg' && echo "haproxy commanded"
retry 'curl -ksS -o /dev/null https://127.0.0.1/' && echo "certificate served"

cat >/tmp/pools.yml <<END
pools:
  - name: web
    min: 0
    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}
    rollout: {canary: {}}
END
doproxy apply -f /tmp/pools.yml --no-wait
retry 'grep -q "log ring@doproxy" /etc/haproxy/doproxy.cfg' && retry is_running && curl -ksS -o /dev/null https://127.0.0.1/ && echo "response times logged"
before=$(reloads)
cp /etc/ssl/private/site.pem /etc/ssl/private/new.pem
echo "# renewed" >>/etc/ssl/private/new.pem
mv /etc/ssl/private/new.pem /etc/ssl/private/site.pem
retry '[ "$(reloads)" -gt "$before" ]' && echo "renewed certificate noticed"

cp /etc/ssl/private/site.pem /etc/ssl/private/whole.pem
truncate -s 100 /etc/ssl/private/site.pem
systemctl restart haproxy
retry 'curl -ksS -o /dev/null https://127.0.0.1/' && echo "last good certificate served"
mv /etc/ssl/private/whole.pem /etc/ssl/private/site.pem
retry 'doproxy https | grep "served from /etc/ssl/private/site.pem"' && echo "certificate listed"
retry is_running && doproxy reload && echo "haproxy restarted"
systemctl restart doproxy
retry is_running && echo "agent restarted"
doproxy node restart --all --yes &&
	[ "$(systemctl show --property NRestarts --value doproxy)" = 1 ] && retry is_running && echo "agent restarted by request"
stat -c '%U %a %n' /var/lib/doproxy /var/lib/doproxy-certificates /var/lib/doproxy/raft /run/doproxy /run/haproxy-master.sock /run/haproxy-admin.sock /etc/doproxy/token
journalctl --no-pager -u haproxy -u doproxy -u 'doproxy-check@*' >/result/journal
systemctl exit
