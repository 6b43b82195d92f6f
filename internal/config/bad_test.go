package config

import (
	"strings"
	"testing"
)

// problem is a file and the one thing that is wrong with it, below its name.
type problem struct{ text, want string }

// pool is a whole pool, into which a line can be put.
func pool(line string) string {
	return "pools:\n  - name: web\n    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\n    " + line + "\n"
}

func template(line string) string {
	return "pools:\n- name: web\n  template:\n    " + line + "\n" + strings.Join(without([]string{"    region: nyc3", "    size: s-1vcpu-1gb", "    image: debian-12-x64"}, line), "\n")
}

func without(lines []string, like string) (out []string) {
	key, _, _ := strings.Cut(like, ":")
	for _, l := range lines {
		if !strings.HasPrefix(strings.TrimSpace(l), key+":") {
			out = append(out, l)
		}
	}
	return out
}

var bad = []problem{
	// The file.
	{"token: \"abc\n", ":1: is not valid YAML: unterminated string: close the quote"},
	{"cluster: a\n- b\n", ":2: is not valid YAML: expected a key: check the indentation, and the quotes around the previous value"},
	{"cluster: a: b\n", `:1: is not valid YAML: unexpected ": ": check the indentation, or put the value in quotes`},
	{"etcd:\n\tusername: a\n", ":2: is not valid YAML: this line is indented with a tab: use spaces"},
	{"# é\nnode: @b\n", ":2: is not valid YAML: an unquoted value cannot start with @: put it in quotes"},
	{"api: {listen: [a\nnode: b\n", ":2: is not valid YAML: unclosed list: end it with ], and separate entries with commas"},
	{"node: a\ncluster: a\x00b\n", `:2: contains the control character 0x00: remove it, or write it as "\x00" in double quotes`},
	{"node: a\ncluster: a\xffb\n", ":2: contains the byte 0xff, which is not valid UTF-8: save the file as UTF-8, and move binary user " +
		"data to a separate file (user_data_file)"},
	{"\xff\xfen\x00", ":1: is UTF-16: save it as UTF-8"},
	{"hello\n", `:1: "hello" is not a mapping: add keys below it, such as cluster:`},
	{"- a\n", ":1: a list is not a mapping: add keys below it, such as cluster:"},
	{"cluster: a\n---\ncluster: b\n", ":3: starts a second YAML document: a configuration must be a single document"},
	{"? [a]\n: b\n", ":1: has a key that is a list or a mapping: keys must be strings"},

	// What was typed wrong, where YAML finds it only later.
	{"pools:\n- name:shop\n  min: 1\n", ":2: is not valid YAML: has no space after the colon: write name: shop"},
	{"etcd:\n  username:root\n", ":2: has no space after the colon: write username: root"},
	{"node:\u00a0lb-1\ncluster: a\n", ":1: is not valid YAML: contains the character U+00A0, which only looks like a space: replace it with a space"},
	{"pools:\n– name: shop\n", ":2: starts with the typographic character –: use a plain hyphen (-)"},
	{"cluster: a\ntoken: “abc”\n", `:2: token: contains the typographic quote “: use " or '`},
	{"api:\n  listen: [‘127.0.0.1:7475’]\n", `:2: api.listen[0]: contains the typographic quote ‘: use " or '`},
	{"cluster: “a”: b\n", `:1: is not valid YAML: contains the typographic quote “: use " or '`},

	// Keys.
	{"tokne: abc\n", ":1: tokne: unknown key: did you mean token?"},
	{"Cluster: a\n", ":1: Cluster: unknown key: did you mean cluster?"},
	{"haproxy:\n  bnid: '*:80'\n", ":2: haproxy.bnid: unknown key: did you mean bind?"},
	{"etcd: {color: red}\n", ":1: etcd.color: unknown key: use one of endpoints, username, password_file, ca_file, cert_file, key_file, launched_as"},
	{pool("maximum: 3"), ":4: pools[0].maximum: unknown key: did you mean max?"},
	{"12: a\n", ":1: 12: unknown key: use one of pools, limits, ingress, notifications, defaults, load_balancers, firewalls, backups, or a node setting such as cluster or haproxy"},
	{"node: a\ncluster: b\nnode: c\n", ":3: node: is a duplicate of line 1: remove one"},
	{"fleet:\n  settle: 1s\n  settle: 2s\n", ":3: fleet.settle: is a duplicate of line 2: remove one"},

	// Types.
	{"state_dir: 5\n", ":1: state_dir: 5 is not a string: put it in quotes"},
	{"state_dir: true\n", ":1: state_dir: true is not a string: put it in quotes"},
	{"cluster: [a]\n", ":1: cluster: a list is not a string: use a single value"},
	{pool("min: 30\n    max: 10\n    desired: 20"), ":4: pools[0].min: 30 must not be above max, which is 10: lower min or raise max"},
	{"cluster: {a: b}\n", ":1: cluster: a mapping is not a string: use a single value"},
	{"etcd: foo\n", `:1: etcd: "foo" is not a mapping: add keys below it, such as endpoints:`},
	{"lease_ttl: 3\n", ":1: lease_ttl: 3 is not a duration: add a unit, such as 3s"},
	{"lease_ttl: soon\n", `:1: lease_ttl: "soon" is not a duration: use a value such as 500ms, 30s or 5m`},
	{"lease_ttl: 1.5\n", ":1: lease_ttl: 1.5 is not a duration: use a value such as 500ms, 30s or 5m"},
	{"pools: {web: 3}\n", `:1: pools: a mapping is not a list: begin each entry with "- "`},
	{"pools: web\n", `:1: pools: "web" is not a list: begin each entry with "- "`},
	{"pools: [web]\n", `:1: pools[0]: "web" is not a mapping: add keys below it, such as name:`},
	{"etcd:\n  endpoints:\n    -\n", ":3: etcd.endpoints[0]: is empty: set a value or remove the entry"},
	{pool("max: many"), `:4: pools[0].max: "many" is not an integer: use a value such as 20`},
	{pool("max: 1.5"), ":4: pools[0].max: 1.5 is not an integer: use a value such as 20"},
	{pool("max: 99999999999"), ":4: pools[0].max: 99999999999 is not an integer: use a value such as 20"},
	{template("ipv6: 1"), ":4: pools[0].template.ipv6: 1 is not a boolean: use true or false"},
	{"node: *b\n", ":1: is not valid YAML: the alias *b is undefined: define the anchor &b first, or put the value in quotes"},
	{"node: !!binary b\n", `:1: node: the tag "!!binary" is not supported here: remove it`},

	// The top.
	{"cluster: Prod_1\n", `:1: cluster: "Prod_1" is not a name: use 1 to 40 of a-z, 0-9 and inner hyphens`},
	{"node: lb.1\n", `:1: node: "lb.1" is not a name: use 1 to 40 of a-z, 0-9 and inner hyphens`},
	{"token: <YOUR_DO_API_TOKEN>\n", ":1: token: the value is not a DigitalOcean token: paste one from https://cloud.digitalocean.com/account/api/tokens"},
	{"token: abcdefgh\ntoken_file: token\n", `:2: token_file: "token" conflicts with token: set only one`},
	{"digitalocean: {url: api.digitalocean.com}\n", `:1: digitalocean.url: "api.digitalocean.com" is not a valid URL for this key: use one such as https://api.digitalocean.com/`},
	{"digitalocean: {allow_addresses: [10.0.0.0/8, 10.1.2.3]}\n", `:1: digitalocean.allow_addresses[1]: "10.1.2.3" is not an IPv4 network: use a CIDR range such as 192.168.0.0/16`},
	{"digitalocean:\n  url: https://me:pass@example.com\n", ":2: digitalocean.url: the URL contains a user name or password: remove them"},
	{"etcd: {endpoints: '127.0.0.1:2379'}\n", `:1: etcd.endpoints[0]: "127.0.0.1:2379" is not a valid URL for this key: use one such as http://127.0.0.1:2379`},
	{"audit: {syslog: '10.0.0.9:514'}\n", `:1: audit.syslog: "10.0.0.9:514" is not a syslog address: use local, or an address such as udp://10.0.0.9:514`},
	{"audit: {files: 1}\n", ":1: audit.files: 1 must be 2 to 1000, or omitted for 10"},
	{"store: redis\n", `:1: store: "redis" is unknown: use raft or etcd`},
	{"raft: {address: 10.0.0.1}\n", `:1: raft.address: "10.0.0.1" is not host:port: use the address at which other members reach this node, such as 10.132.0.2:7477`},
	{"raft: {address: '0.0.0.0:7477'}\n", `:1: raft.address: "0.0.0.0:7477" is not reachable by other nodes: use this node's address, such as 10.132.0.2:7477, and set raft.listen to 0.0.0.0:7477`},
	{"raft: {address: '10.0.0.1:7477', plain: true}\n", `:1: raft.plain: "10.0.0.1:7477" is reachable from other machines, and Raft traffic contains secrets: remove raft.plain`},
	{"raft: {address: '127.0.0.1:7477', listen: '0.0.0.0:7477', plain: true}\n", `:1: raft.plain: "0.0.0.0:7477" is reachable from other machines, and Raft traffic contains secrets: remove raft.plain`},
	{"raft: {address: '10.9.9.9:7477', listen: 10.9.9.9}\n", `:1: raft.listen: "10.9.9.9" is not an address: use host:port, such as 10.132.0.2:7477`},
	{"raft: {address: '10.9.9.9:7478', listen: 'lb:7478'}\n", `:1: raft.listen: "lb:7478" does not start with an IP address: use a value such as 10.132.0.2:7478`},
	{"raft: {address: '127.0.0.1:7477', dead_after: 10ms}\n", ":1: raft.dead_after: 10ms must be whole milliseconds, 1s to 720h"},
	{"etcd: {username: root}\n", `:1: etcd.username: "root" has no password: set etcd.password_file`},
	{"etcd: {password_file: p}\n", `:1: etcd.password_file: "p" requires a user name: set etcd.username`},
	{"etcd: {username: root, password_file: p}\n", `:1: etcd.password_file: cannot read "/etc/doproxy/p": file does not exist: create the file, or correct the path`},
	{"etcd: {username: root, password_file: open-secret}\n", `:1: etcd.password_file: "/etc/doproxy/open-secret" can be read by every user of this machine: run chmod o= /etc/doproxy/open-secret`},
	{"etcd: {username: root, password_file: two-lines}\n", `:1: etcd.password_file: "/etc/doproxy/two-lines" must contain only the secret, on one line`},
	{"etcd: {cert_file: c}\n", `:1: etcd.cert_file: "c" has no key: set etcd.key_file`},
	{"etcd: {key_file: k}\n", `:1: etcd.key_file: "k" has no certificate: set etcd.cert_file`},
	{"lease_ttl: 1s\n", ":1: lease_ttl: 1s must be whole seconds, 2s to 1m"},
	{"lease_ttl: 2500ms\n", ":1: lease_ttl: 2.5s must be whole seconds, 2s to 1m"},
	{"node_ttl: 2m\n", ":1: node_ttl: 2m must be whole seconds, 2s to 1m"},
	{"advertise: {public_ipv4: '2001:db8::1'}\n", `:1: advertise.public_ipv4: "2001:db8::1" is not an IPv4 address: use one of this machine's addresses`},
	{"advertise: {public_ipv6: 10.0.0.1}\n", `:1: advertise.public_ipv6: "10.0.0.1" is not an IPv6 address: use one of this machine's addresses`},
	{"name_server: ns1.example.com\n", `:1: name_server: "ns1.example.com" is not a DNS server address: use a value such as 1.1.1.1 or 10.0.0.2:5353`},
	{"advertise: {droplet_id: -1}\n", ":1: advertise.droplet_id: -1 is not a droplet ID: use this load balancer's ID from `doctl compute droplet list`"},
	{"advertise: {region: New York}\n", `:1: advertise.region: "New York" must be one of DigitalOcean's slugs, such as nyc3`},
	{"advertise: {droplet_id: lb-1}\n", `:1: advertise.droplet_id: "lb-1" is not an integer: use a value such as 4202645`},

	// The limits.
	{"limits: 5\n", ":1: limits: 5 is not a mapping: add keys below it, such as droplets:"},
	{"limits: {droplets: -1}\n", ":1: limits.droplets: -1 must be 1 to 1000000, or 0 for no limit"},
	{"limits: {cost_hourly: -0.5}\n", ":1: limits.cost_hourly: -$0.50 must be $0.00 to $1000000.00, or omitted for no limit"},
	{"limits: {cost_hourly: 1.50 USD}\n", `:1: limits.cost_hourly: "1.50 USD" is not a number: use a value such as 1.50`},
	{"limits: {cost_hourly: .inf}\n", ":1: limits.cost_hourly: .inf is not a number: use a value such as 1.50"},
	{"limits: {cost_hourly: .nan}\n", ":1: limits.cost_hourly: .nan is not a number: use a value such as 1.50"},
	{"limits: {creates_hourly: 1.5}\n", ":1: limits.creates_hourly: 1.5 is not an integer: use a value such as 20"},
	{"limits: {leave_percent: 0}\n", ":1: limits.leave_percent: 0 must be 1 to 100, or omitted for no limit"},
	{"limits: {leave_percent: 101}\n", ":1: limits.leave_percent: 101 must be 1 to 100, or omitted for no limit"},
	{"limits: {leave_percent: 25%}\n", `:1: limits.leave_percent: "25%" is not an integer: use a value such as 20`},
	{"limits: {dropletss: 1}\n", ":1: limits.dropletss: unknown key: did you mean droplets?"},

	// The entry point.
	{"ingress: {reserved_ips: [203.0.113.300]}\n", `:1: ingress.reserved_ips[0]: "203.0.113.300" must be an IPv4 or IPv6 address, such as 203.0.113.7`},
	{"ingress: {reserved_ips: ['fe80::1%eth0']}\n", `:1: ingress.reserved_ips[0]: "fe80::1%eth0" must be an IPv4 or IPv6 address, such as 203.0.113.7`},
	{"ingress: {reserved_ips: [203.0.113.10/32]}\n", `:1: ingress.reserved_ips[0]: "203.0.113.10/32" must be an IPv4 or IPv6 address, such as 203.0.113.7`},
	{"ingress: {reserved_ips: ['::ffff:203.0.113.10']}\n", `:1: ingress.reserved_ips[0]: "::ffff:203.0.113.10" is an IPv4 address in IPv6 form: write 203.0.113.10`},
	{"ingress:\n  reserved_ips:\n  - 2001:db8::10\n  - 2001:DB8:0::10\n", `:4: ingress.reserved_ips[1]: "2001:DB8:0::10" is a duplicate: remove one`},
	{"ingress: {dns: [{name: www}]}\n", ":1: ingress.dns[0].domain: must be a domain of the account, such as example.com, without a trailing dot"},
	{"ingress: {dns: [{domain: example..com, name: www}]}\n", `:1: ingress.dns[0].domain: "example..com" must be a domain of the account, such as example.com, without a trailing dot`},
	{"ingress: {dns: [{domain: example.com, name: a_b}]}\n", `:1: ingress.dns[0].name: "a_b" must be a name within the domain, such as www, "@" for the apex, or "*" for a wildcard record`},
	{"ingress:\n  dns:\n  - {domain: example.com, name: a.b}\n  - {domain: B.example.com, name: a}\n", `:4: ingress.dns[1].name: "a" expands to a.b.example.com, which is a duplicate: remove one`},
	{"ingress: {dns: [{domain: example, name: www}]}\n", `:1: ingress.dns[0].domain: "example" must be a domain of the account, such as example.com, without a trailing dot`},
	{"ingress: {dns: [{domain: example.com}]}\n", `:1: ingress.dns[0].name: must be a name within the domain, such as www, "@" for the apex, or "*" for a wildcard record`},
	{"ingress: {dns: [{domain: a.example.com, name: '@'}, {domain: example.com, name: A}]}\n", `:1: ingress.dns[1].name: "A" expands to a.example.com, which is a duplicate: remove one`},
	{"ingress: {dns: [{domain: " + strings.Repeat("xyz.", 40) + "com, name: " + strings.Repeat("xyz.", 40) + "www}]}\n", `:1: ingress.dns[0].name: "` + strings.Repeat("xyz.", 15) + `"... is too long: the whole name has at most 253 characters`},
	{"ingress: {dns: [{domain: example.com, name: www, ttl: 10}]}\n", ":1: ingress.dns[0].ttl: 10 must be 30 to 2147483647, or omitted for 60"},
	{"ingress: {reserved_ips: 224.0.0.1}\n", `:1: ingress.reserved_ips[0]: "224.0.0.1" must be a reserved IP of the account: this is not a valid host address`},
	{"ingress: {dns: example.com}\n", `:1: ingress.dns: "example.com" is not a list: begin each entry with "- "`},
	{"ingress: {fail_after: -1s}\n", ":1: ingress.fail_after: -1s must be whole milliseconds, 1ms to 24h"},
	{"ingress: {hold_down: 5}\n", ":1: ingress.hold_down: 5 is not a duration: add a unit, such as 5s"},

	{"ingress: {trusted_proxies: [10.0.0.0/8, proxy.example.com]}\n", `:1: ingress.trusted_proxies[1]: "proxy.example.com" must be a network or an address, such as 203.0.113.0/24 or 2001:db8::/32`},
	{"ingress: {trusted_proxies: 0.0.0.0/0}\n", `:1: ingress.trusted_proxies[0]: "0.0.0.0/0" matches every address, so any client could spoof its IP address: list only the proxies`},
	{pool("backend: {paths: ['/api/.*']}"), `:4: pools[0].backend.paths[0]: "/api/.*" contains a pattern, which is not supported: a path is a prefix that matches itself and everything below it. Write /api`},
	{pool("backend: {hosts: ['https://example.com/']}"), `:4: pools[0].backend.hosts[0]: "https://example.com/" must be a host name without a port; it may begin with *.: write example.com`},
	{pool("backend: {hosts: ['*', example.com]}"), `:4: pools[0].backend.hosts[0]: "*" matches every host: remove the other entries, or omit hosts`},
	{pool("backend: {error_page: '" + strings.Repeat("x", 13<<10) + "'}"), `:4: pools[0].backend.error_page: "` + strings.Repeat("x", 60) + `"... has 13312 bytes, and may have at most 12 KiB: host images and styles elsewhere`},
	{pool("backend: {rate_limit: {period: 10s}}"), `:4: pools[0].backend.rate_limit.requests: is missing: it must be 1 to 1000000`},
	{pool("backend: {rate_limit: {requests: 0}}"), `:4: pools[0].backend.rate_limit.requests: 0 must be 1 to 1000000`},
	{pool("backend: {rate_limit: {requests: 5, exempt: [0.0.0.0/0]}}"), `:4: pools[0].backend.rate_limit.exempt[0]: "0.0.0.0/0" must be a network or an address, such as 198.51.100.0/24 or 2001:db8::7, and must not match every address`},
	{pool("backend: {rate_limit: 100}"), `:4: pools[0].backend.rate_limit: 100 is not a mapping: add keys below it, such as requests:`},
	{pool("backend: {request_headers: {Connection: close}}"), `:4: pools[0].backend.request_headers.Connection: "close" cannot be changed: each load balancer sets Connection for its own connections`},
	{pool("backend: {request_headers: {Host: ''}}"), `:4: pools[0].backend.request_headers.Host: cannot be removed: each request needs it`},
	{pool("backend: {request_headers: {'X Y': a}}"), `:4: pools[0].backend.request_headers.X Y: "a" must have a name of 1 to 64 letters, digits, - and _`},
	{pool("backend: {response_headers: {Host: a}}"), `:4: pools[0].backend.response_headers.Host: "a" is a request header: use request_headers`},
	{pool("backend: {response_headers: {X-A: 'grün'}}"), `:4: pools[0].backend.response_headers.X-A: "grün" must be one line of at most 4000 printable ASCII characters, without leading or trailing spaces`},

	// The API.
	{"api: {socket: /" + strings.Repeat("x", 107) + "}\n", ":1: api.socket: \"/" + strings.Repeat("x", 59) + "\"... is 108 bytes long, but the path of a Unix socket may have only 95 here: choose a shorter directory"},
	{"api: {listen: 7475x}\n", `:1: api.listen[0]: "7475x" is not an address: use host:port, such as 127.0.0.1:7475`},
	{"api: {listen: '127.0.0.1:70000'}\n", `:1: api.listen[0]: "127.0.0.1:70000" has an invalid port: use 1 to 65535`},
	{"api: {listen: 'lb:7475'}\n", `:1: api.listen[0]: "lb:7475" does not start with an IP address: use a value such as 127.0.0.1:7475`},
	{"api:\n  listen:\n  - 127.0.0.1:7475\n  - 10.0.0.1:7475\n", `:4: api.listen[1]: "10.0.0.1:7475" is reachable from other machines, and API tokens can be intercepted without TLS: set api.tls.auto, or listen on 127.0.0.1`},
	{"api: {tls: {auto: true, cert_file: a, key_file: b}}\n", `:1: api.tls.auto: conflicts with api.tls.cert_file: set only one`},
	{"api: {tls: {auto: true, names: ['lb:7475']}}\n", `:1: api.tls.names[0]: "lb:7475" is not a hostname or IP address: use a value such as lb.example.com`},
	{"api: {tls: {cert_file: a, key_file: b, names: [lb]}}\n", `:1: api.tls.names: applies only to api.tls.auto: the certificate in api.tls.cert_file has its own names`},
	{"api: {roles: {doproxy: admin}}\n", `:1: api.roles.doproxy: "doproxy" is not an identity: use user:NAME, group:NAME or certificate:NAME, such as group:doproxy`},
	{"api: {roles: {'group:ops': root}}\n", `:1: api.roles.group:ops: "root" is not a role: use viewer, operator, admin`},
	{"api: {listen: ['127.0.0.1:1', '127.0.0.1:1']}\n", `:1: api.listen[1]: "127.0.0.1:1" is a duplicate: remove one`},
	{"api: {http: 127.0.0.1}\n", `:1: api.http: "127.0.0.1" is not an address: use host:port, such as 127.0.0.1:7476`},
	{"api: {http: '127.0.0.1:7475'}\n", `:1: api.http: "127.0.0.1:7475" is already used by api.listen[0]: use another port`},
	{"api: {roles: {'group:haproxy': admin}}\n", ":1: api.roles.group:haproxy: grants access to HAProxy's workers (user haproxy), and so " +
		"to anyone who compromises HAProxy: use a group that does not include that user"},
	{"api: {roles: {'group:web': viewer}}\n", ":1: api.roles.group:web: grants access to HAProxy's workers (user haproxy), and so to " +
		"anyone who compromises HAProxy: use a group that does not include that user"},
	{"api: {roles: {'user:haproxy': viewer}}\n", ":1: api.roles.user:haproxy: grants access to HAProxy's workers (user haproxy), and so to " +
		"anyone who compromises HAProxy: remove it"},
	{"api: {roles: {'user:900': viewer}}\n", ":1: api.roles.user:900: grants access to HAProxy's workers (user haproxy), and so to anyone " +
		"who compromises HAProxy: remove it"},
	{"api: {roles: {'user:*': admin}}\n", ":1: api.roles.user:*: gives the role admin to every process on this machine: list specific " +
		"users or groups, or use viewer"},
	{"api: {tls: {client_ca_file: a}}\n", `:1: api.tls.client_ca_file: "a" requires a server certificate: set api.tls.auto, or api.tls.cert_file and api.tls.key_file`},

	// HAProxy.
	{"haproxy: {mode: docker}\n", `:1: haproxy.mode: "docker" is unknown: use systemd or managed`},
	{"haproxy: {config_file: /etc/my haproxy.cfg}\n", `:1: haproxy.config_file: "/etc/my haproxy.cfg" is not allowed in HAProxy's configuration: use a path of letters, digits and ._-+@/`},
	{"haproxy: {admin_socket: /run/a b}\n", `:1: haproxy.admin_socket: "/run/a b" must be an absolute path of letters, digits and ._-+@/`},
	{"haproxy: {template: my.erb}\n", `:1: haproxy.template: "my.erb" is a DOProxy ERB template, which is not supported: port your changes to a Go template ` + "(`doproxy help docs/haproxy-template.md`)"},
	{"haproxy: {template: none}\n", `:1: haproxy.template: cannot read "/etc/doproxy/none": file does not exist: create the file, or correct the path`},
	{"haproxy:\n  bind:\n  - '*:80'\n  - www:80\n", `:4: haproxy.bind[1]: "www:80" is not a bind address: use an IP address (or *) and a port, such as *:80 or [::]:80`},
	{"haproxy: {bind_tls: '443'}\n", `:1: haproxy.bind_tls[0]: "443" is not a bind address: use an IP address (or *) and a port, such as *:80 or [::]:80`},
	{"haproxy: {stats: '0.0.0.0:8404'}\n", `:1: haproxy.stats: "0.0.0.0:8404" is not a loopback address with a port: use a value such as 127.0.0.1:8404, or off`},
	{"haproxy: {maxconn: -1}\n", ":1: haproxy.maxconn: -1 must be 1 to 10000000, or 0 for automatic"},
	{"haproxy: {log: syslog}\n", `:1: haproxy.log: "syslog" is not a log target: use the absolute path of a syslog socket, address:port, stdout, stderr or off`},
	{"haproxy: {log_facility: 'local 0'}\n", `:1: haproxy.log_facility: "local 0" is not a syslog facility: use one such as local0`},
	{"haproxy: {user: 'a b'}\n", `:1: haproxy.user: "a b" is not a valid user name: use letters, digits and ._-`},
	{"haproxy: {group: 'a b'}\n", `:1: haproxy.group: "a b" is not a valid group name: use letters, digits and ._-`},
	{"haproxy: {timeouts: {client: 0s}}\n", ":1: haproxy.timeouts.client: 0s must be whole milliseconds, 1ms to 576h, or omitted for the default"},
	{"haproxy: {audit_interval: 1500us}\n", ":1: haproxy.audit_interval: 1.5ms must be whole milliseconds, 1s to 1h"},
	{"haproxy: {timeouts: {client: 1500us}}\n", ":1: haproxy.timeouts.client: 1.5ms must be whole milliseconds, 1ms to 576h"},

	// The fleet.
	{"fleet: {poll_interval: 1h}\n", ":1: fleet.poll_interval: 1h must be whole milliseconds, 10ms to 1m\n/etc/doproxy/doproxy.yml:1: fleet.poll_interval_idle: 1m is less than fleet.poll_interval (1h): use at least that value"},
	{"fleet: {poll_interval_idle: 1s}\n", ":1: fleet.poll_interval_idle: 1s is less than fleet.poll_interval (5s): use at least that value"},
	{"fleet: {backoff_min: 10m}\n", ":1: fleet.backoff_max: 5m is less than fleet.backoff_min (10m): use at least that value"},

	// Pools.
	{"pools:\n- desired: 0\n  template: {region: a, size: b, image: c}\n", ":2: pools[0].name: is not set: use a name such as web"},
	{pool("max: 5000"), ":4: pools[0].max: 5000 must be 1 to 1000"},
	{pool("min: -1"), ":4: pools[0].min: -1 must be 0 to 1000"},
	{pool("min: 30"), ":4: pools[0].min: 30 must not be above max, which is 20: lower min or raise max"},
	{pool("{desired: 6, max: 5}")[:len(pool(""))-1] + "desired: 6\n    max: 5\n", ":4: pools[0].desired: 6 must be within min and max, 0 to 5"},
	{pool("desired: 1\n    min: 2"), ":4: pools[0].desired: 1 must be within min and max, 2 to 20"},
	{pool("hostname_prefix: my_web"), `:4: pools[0].hostname_prefix: "my_web" must be up to 200 letters, digits, inner hyphens and dots; the default is the pool's name`},
	{pool("") + "  - name: web\n    template: {region: a, size: b, image: c}\n", `:5: pools[1].name: "web" is already the name of the pool on line 2: rename one`},
	{pool("") + "  - name: api\n    hostname_prefix: web\n    template: {region: a, size: b, image: c}\n", `:6: pools[1].hostname_prefix: "web" is already used by pool web: choose another so that droplet names are unique`},
	{template("region: NYC 3"), `:4: pools[0].template.region: "NYC 3" must be one of DigitalOcean's slugs, such as nyc3`},
	{template("region:"), ":3: pools[0].template.region: must be one of DigitalOcean's slugs, such as nyc3"},
	{template("ssh_keys: [me]"), `:4: pools[0].template.ssh_keys[0]: "me" must be the decimal id of an SSH key at DigitalOcean, or its fingerprint such as 3b:16:bf:…`},
	{template("user_data_file: none"), `:4: pools[0].template.user_data_file: cannot read "/etc/doproxy/none": file does not exist: create the file, or correct the path`},
	{template("user_data_file: big"), `:4: pools[0].template.user_data_file: "/etc/doproxy/big" is 65537 bytes long: DigitalOcean accepts at most 65536; compress it with gzip`},
	{template("user_data: a\n    user_data_source: file:b"), `:5: pools[0].template.user_data_source: "file:b" cannot be combined with user_data: keep one of them`},
	{template("user_data_file: a\n    user_data_source: file:b"), `:5: pools[0].template.user_data_source: conflicts with user_data_file: set only one`},
	{template("user_data_source: credential:token"), `:4: pools[0].template.user_data_source: "credential:token" must be file: with the name of a file in the folder user_data_dir, such as file:web.yml, or credential: with a name that begins with user-data, such as credential:user-data-web`},
	{template("user_data: a\n    user_data_file: b"), `:5: pools[0].template.user_data_file: "b" conflicts with user_data: set only one`},
	{template("vpc: default"), `:4: pools[0].template.vpc: "default" must be the UUID of a VPC, or omitted for the region's default`},
	{template("variants:\n      - {size: 2 GB}"), `:5: pools[0].template.variants[0].size: "2 GB" must be one of DigitalOcean's slugs, such as s-1vcpu-1gb`},
	{template("variants:\n      - size: a\n        share: 0"), `:6: pools[0].template.variants[0].share: 0 must be 1 to 1000, or omitted for 1`},
	{template("variants:\n      - size: a\n        capacity: 1000001"), `:6: pools[0].template.variants[0].capacity: 1000001 must be 1 to 1000000, or omitted for the number of vCPUs`},
	{template("variants:\n      - size: a\n        user_data_file: big"), `:6: pools[0].template.variants[0].user_data_file: "/etc/doproxy/big" is 65537 bytes long: DigitalOcean accepts at most 65536; compress it with gzip`},
	{template("variants:\n      - size: a\n        user_data: a\n        user_data_file: b"), `:7: pools[0].template.variants[0].user_data_file: "b" conflicts with user_data: set only one`},
	{template("variants:\n      - size: a\n        capacity: 2\n      - size: b"), `:7: pools[0].template.variants[1].capacity: is missing, but variants[0] has one: set a capacity on all variants, or on none`},
	{pool("policy: {placement: random}"), `:4: pools[0].policy.placement: "random" is unknown: use one of priority, cheapest, shares, spread`},
	{template("tags: ['a b']"), `:4: pools[0].template.tags[0]: "a b" must be 1 to 255 letters, digits and :_-, and not begin with the reserved prefix "doproxy"`},
	{pool("backend: {port: 0}"), ":4: pools[0].backend.port: 0 must be 1 to 65535, or omitted for 80"},
	{pool("backend: {port: 65536}"), ":4: pools[0].backend.port: 65536 must be 1 to 65535, or omitted for 80"},
	{pool("backend: {balance: fair}"), `:4: pools[0].backend.balance: "fair" is unknown: use one of roundrobin, leastconn, random, first, source`},
	{pool("backend: {health_path: 'a b'}"), `:4: pools[0].backend.health_path: "a b" must be a path such as /healthz: it starts with / and has no space, quote, backslash, %, # or control character`},
	{pool("backend: {check_interval: 1ms}"), ":4: pools[0].backend.check_interval: 1ms must be whole milliseconds, 10ms to 1h"},
	{pool("backend: {fall: 0}"), ":4: pools[0].backend.fall: 0 must be 1 to 1000, or omitted for 3"},
	{pool("backend: {rise: -1}"), ":4: pools[0].backend.rise: -1 must be 1 to 1000, or omitted for 2"},
	{pool(`backend: {hosts: ["a\nuse_backend b"]}`), `:4: pools[0].backend.hosts[0]: "a\nuse_backend b" must be a host name without a port; it may begin with *.`},
	{pool("backend: {paths: [api]}"), `:4: pools[0].backend.paths[0]: "api" must be a path such as /api: it starts with /, has no //, and has only letters, digits and ._~-!&()+,;=:@`},
	{pool("backend: {paths: [//]}"), `:4: pools[0].backend.paths[0]: "//" must be a path such as /api: it starts with /, has no //, and has only letters, digits and ._~-!&()+,;=:@`},
	{pool("policy: {boot_deadline: 0s}"), ":4: pools[0].policy.boot_deadline: 0s must be whole milliseconds, 1s to 24h, or omitted for the default"},
	{pool("policy: {drain_deadline: 200h}"), ":4: pools[0].policy.drain_deadline: 200h must be whole milliseconds, 100ms to 168h"},
	{pool("autoscaling: {mode: up}"), `:4: pools[0].autoscaling.mode: "up" is unknown: use one of off, advise, out-only, on`},
	{pool("autoscaling:\n      mode: on"), ":4: pools[0].autoscaling.requests_per_second: is missing: set the requests per second that one droplet can handle, or concurrency, metrics or schedules; or set mode to advise"},
	{pool("autoscaling:\n      target_utilization: 70"), ":5: pools[0].autoscaling.target_utilization: 70 must be above 0 and at most 1, or omitted for 0.78"},
	{pool("autoscaling:\n      tolerance: 0"), ":5: pools[0].autoscaling.tolerance: 0 must be above 0 and at most 0.5, or omitted for 0.05"},
	{pool("autoscaling:\n      schedules:\n        - {name: day, cron: 0 8 * * 1-5, time_zone: Berlin, duration: 1h, min: 2}"), `:6: pools[0].autoscaling.schedules[0].time_zone: "Berlin" must be a time zone such as Europe/Berlin, or omitted for UTC`},
	{pool("rollout:\n      max_surge: many"), `:5: pools[0].rollout.max_surge: "many" must be 0 to 10000 droplets such as 3, or a percentage from 0% to 100% such as 25%`},
	{pool("rollout:\n      max_surge: 2.5"), `:5: pools[0].rollout.max_surge: "2.5" must be 0 to 10000 droplets such as 3, or a percentage from 0% to 100% such as 25%`},
	{pool("rollout:\n      max_surge: 500%"), `:5: pools[0].rollout.max_surge: "500%" must be 0 to 10000 droplets such as 3, or a percentage from 0% to 100% such as 25%`},
	{pool("rollout:\n      max_unavailable: true"), `:5: pools[0].rollout.max_unavailable: "true" must be 0 to 10000 droplets such as 3, or a percentage from 0% to 100% such as 25%`},
	{pool("rollout:\n      canary: {droplets: 0.5}"), `:5: pools[0].rollout.canary.droplets: "0.5" must be 0 to 10000 droplets such as 3, or a percentage from 0% to 100% such as 25%`},
	{pool("rollout:\n      start: false"), `:5: pools[0].rollout.start: "false" is unknown: use automatic or manual`},
	{pool("healing:\n      outliers: true"), `:5: pools[0].healing.outliers: "true" is unknown: use one of eject, replace, none`},
	{pool("policy:\n      scale_in_order: 1"), `:5: pools[0].policy.scale_in_order: "1" is unknown: use one of newest, oldest, dearest, most-expensive, least-loaded, spread`},
	{"store: true\n", `:1: store: "true" is unknown: use raft or etcd`},
	{pool("rollout: {max_surge: 0}"), `:4: pools[0].rollout.max_surge: "0" blocks all replacements while max_unavailable is also 0: raise one of them`},
	{pool("rollout: {min_healthy_time: 20m, healthy_deadline: 5m}"), ":4: pools[0].rollout.healthy_deadline: 5m must be longer than min_healthy_time, which is 20m"},
	{pool("rollout: {canary: {duration: 1h}}"), ":4: pools[0].rollout.canary.deadline: 30m must be longer than duration, which is 1h: set it, or shorten duration"},
	{pool("rollout: {canary: {droplets: 0}}"), `:4: pools[0].rollout.canary.droplets: "0" leaves no canary to analyze: use 1 or more, or remove canary`},
	{pool("rollout: {canary: {min_requests: -3}}"), ":4: pools[0].rollout.canary.min_requests: -3 must be 1 to 1000000000, or omitted for 100"},
	{pool("healing: {outliers: kill}"), `:4: pools[0].healing.outliers: "kill" is unknown: use one of eject, replace, none`},
	{pool("healing: {unhealthy_after: 0s}"), ":4: pools[0].healing.unhealthy_after: 0s must be whole milliseconds, 5s to 24h, or omitted for the default"},

	// A zero would be the default in the API.
	{template("variants:\n      - {size: a, capacity: 0, weight: 0}"), ":5: pools[0].template.variants[0].capacity: 0 must be 1 to 1000000, or omitted for the number of vCPUs\n/etc/doproxy/doproxy.yml:5: pools[0].template.variants[0].weight: 0 must be 1 to 256, or omitted for a weight based on capacity"},
	{pool("backend: {check_interval: 0s}"), ":4: pools[0].backend.check_interval: 0s must be whole milliseconds, 10ms to 1h, or omitted for the default"},
	{pool("backend: {rise: 0}"), ":4: pools[0].backend.rise: 0 must be 1 to 1000, or omitted for 2"},
	{pool("policy: {drain_deadline: 0s}"), ":4: pools[0].policy.drain_deadline: 0s must be whole milliseconds, 100ms to 168h, or omitted for the default"},
	{pool("autoscaling: {target_utilization: 0}"), ":4: pools[0].autoscaling.target_utilization: 0 must be above 0 and at most 1, or omitted for 0.78"},
	{pool("autoscaling: {stabilization_window: 0s}"), ":4: pools[0].autoscaling.stabilization_window: 0s must be whole milliseconds, 1s to 1h, or omitted for the default"},
	{pool("autoscaling: {scale_in_percent: 0}"), ":4: pools[0].autoscaling.scale_in_percent: 0 must be 1 to 100, or omitted for 50"},
	{pool("rollout: {min_healthy_time: 0s}"), ":4: pools[0].rollout.min_healthy_time: 0s must be whole milliseconds, 1s to 1h, or omitted for the default"},
	{pool("rollout: {healthy_deadline: 0s}"), ":4: pools[0].rollout.healthy_deadline: 0s must be whole milliseconds, 10s to 168h, or omitted for the default"},
	{pool("rollout: {weight_ramp: 0s}"), ":4: pools[0].rollout.weight_ramp: 0s must be whole milliseconds, 100ms to 1h, or omitted for the default"},
	{pool("rollout: {canary: {duration: 0s}}"), ":4: pools[0].rollout.canary.duration: 0s must be whole milliseconds, 10s to 24h, or omitted for the default"},
	{pool("rollout: {canary: {min_requests: 0}}"), ":4: pools[0].rollout.canary.min_requests: 0 must be 1 to 1000000000, or omitted for 100"},
	{pool("rollout: {canary: {deadline: 0s}}"), ":4: pools[0].rollout.canary.deadline: 0s must be whole milliseconds, 1m to 168h, or omitted for the default"},
	{"ingress: {dns: [{domain: example.com, name: www, ttl: 0}]}\n", ":1: ingress.dns[0].ttl: 0 must be 30 to 2147483647, or omitted for 60"},

	// DOProxy's keys.
	{"ssh_key_ids: [1]\n", ":1: ssh_key_ids: requires droplet_options: set droplet_options, or use pools instead"},
	{"droplet_options: {region: nyc3, size: 1gb, image: a}\n", ":1: droplet_options.hostname_prefix: is not set: use a value such as auto-nginx"},
	{"droplet_options: {hostname_prefix: a, region: nyc3, size: 1gb}\n", ":1: droplet_options.image: must be one of DigitalOcean's slugs, such as ubuntu-24-04-x64, or the decimal id of a private image"},
	{"droplet_options: {hostname_prefix: a, region: nyc3, size: 1gb, image: a}\nssh_key_ids:\n  - <YOUR_SSH_KEY_FINGERPRINT>\n", `:3: ssh_key_ids[0]: "<YOUR_SSH_KEY_FINGERPRINT>" must be the decimal id of an SSH key at DigitalOcean, or its fingerprint such as 3b:16:bf:…`},
	{"droplet_options: {hostname_prefix: a, region: nyc3, size: 1gb, image: a}\nuserdata_file: none\n", `:2: userdata_file: cannot read "/etc/doproxy/none": file does not exist: create the file, or correct the path`},
	{pool("") + "droplet_options: {hostname_prefix: a}\n", ":5: droplet_options: defines a pool, but pools is also set: move it to pools[0]"},
	{"haproxy_cfg_file: a\nhaproxy: {config_file: /b}\n", ":1: haproxy_cfg_file: duplicates haproxy.config_file: remove it"},
	{"haproxy_template_file: a\nhaproxy: {template: my.tmpl}\n", `:1: haproxy_template_file: "a" conflicts with haproxy.template: remove it`},
}

var badFiles = map[string]string{
	"open-secret": "s", "two-lines": "a\nb\n", "my.erb": "<% @droplets.each %>", "my.tmpl": "global\n", "token": testToken,
	"big": strings.Repeat("x", 65537),
}

func TestBad(t *testing.T) {
	for _, c := range bad {
		_, err := parse(file, []byte(c.text), testWorld(badFiles))
		if err == nil {
			t.Errorf("%q: no error\nwant %s%s", c.text, file, c.want)
		} else if err.Error() != file+c.want {
			t.Errorf("%q:\n got %s\nwant %s%s", c.text, err, file, c.want)
		}
	}
}
