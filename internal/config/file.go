package config

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// File is doproxy.yml as it is written: what is left out is zero, and gets its default when the file is loaded. Build one and write it
// with YAML to make a configuration by program. The tags are those of package schema, and path:"yes" for names of files, which count from
// the folder of doproxy.yml, and infile:"off" for a default in files alone. docs/configuration.md has the comments.
type File struct {
	// Cluster is the cluster name. Nodes with the same store and cluster name work together.
	Cluster string `json:"cluster,omitzero" default:"default" check:"name"`
	// Node is this node's name, unique in the cluster.
	Node string `json:"node,omitzero" none:"the hostname's first label" check:"name"`
	// Token is a DigitalOcean token.
	Token Secret `json:"token,omitzero"`
	// TokenFile is a file that contains only the token.
	TokenFile string `json:"token_file,omitzero" path:"yes"`
	// NoCloud means that this node runs [without DigitalOcean](without-digitalocean.md), and ignores tokens in its environment.
	NoCloud bool `json:"no_cloud,omitzero"`
	// NeverLead means that this node never becomes leader and needs no token. Keep at least two nodes that can lead.
	NeverLead    bool         `json:"never_lead,omitzero"`
	DigitalOcean DigitalOcean `json:"digitalocean,omitzero"`
	// Store is the inventory store: integrated (raft) or etcd. It defaults to etcd if the `etcd` key is set.
	// Configure both for `doproxy store migrate`.
	Store string `json:"store,omitzero" oneof:"raft etcd"`
	Etcd  Etcd   `json:"etcd,omitzero"`
	Raft  Raft   `json:"raft,omitzero"`
	API   API    `json:"api,omitzero"`
	Audit Audit  `json:"audit,omitzero"`
	// StateDir is the directory for the integrated store (`raft`) and the cached inventory, which lets the agent start
	// without the store.
	StateDir string `json:"state_dir,omitzero" default:"/var/lib/doproxy" path:"yes"`
	// UserDataDir is the directory for files referenced by a pool's `user_data_source`.
	UserDataDir string `json:"user_data_dir,omitzero" default:"/etc/doproxy/user-data" path:"yes"`
	// MetricsCredentialsFile is a netrc file with credentials for `autoscaling.metrics[].url`: `machine 10.132.0.9 login
	// NAME password PASSWORD`. Install it on every node that can lead, and restart the agent after a change.
	MetricsCredentialsFile string `json:"metrics_credentials_file,omitzero" path:"yes"`
	// NameServer is the DNS server used to check names before ordering certificates. With split-horizon DNS, set a public
	// one such as `1.1.1.1`.
	NameServer string `json:"name_server,omitzero" none:"those of the machine"`
	// LeaseTTL is the time until an unresponsive leader is replaced, with `store: etcd`.
	LeaseTTL time.Duration `json:"lease_ttl,omitzero" default:"2s" min:"2s" max:"1m" step:"1s"`
	// NodeTTL is the time until an unresponsive node is considered down and its addresses fail over.
	NodeTTL   time.Duration     `json:"node_ttl,omitzero" default:"2s" min:"2s" max:"1m" step:"1s"`
	HAProxy   HAProxy           `json:"haproxy,omitzero"`
	Fleet     fleet.Settings    `json:"fleet,omitzero"`
	Advertise Advertise         `json:"advertise,omitzero"`
	Limits    inventory.Limits  `json:"limits,omitzero"`
	Ingress   inventory.Ingress `json:"ingress,omitzero"`
	// Notifications are nil if the file does not have the key.
	Notifications *inventory.Notifications `json:"notifications,omitempty"`
	// Defaults are nil if the file does not have the key.
	Defaults *inventory.Defaults `json:"defaults,omitempty"`
	// LoadBalancers is nil if the file does not have the key.
	LoadBalancers *inventory.LoadBalancers `json:"load_balancers,omitempty"`
	// Firewalls is nil if the file does not have the key.
	Firewalls *inventory.FirewallSettings `json:"firewalls,omitempty"`
	// Backups is nil if the file does not have the key.
	Backups *inventory.Backups `json:"backups,omitempty"`
	Pools   []PoolFile         `json:"pools,omitzero"`

	// The keys of DOProxy's own doproxy.yml.

	SSHKeyIDs           []string           `json:"ssh_key_ids,omitzero" number:"ok"`
	UserdataFile        string             `json:"userdata_file,omitzero"`
	HAProxyCfgPath      string             `json:"haproxy_cfg_path,omitzero"`
	HAProxyCfgFile      string             `json:"haproxy_cfg_file,omitzero"`
	HAProxyTemplateFile string             `json:"haproxy_template_file,omitzero"`
	InventoryFile       string             `json:"inventory_file,omitzero"`
	DropletOptions      DropletOptionsFile `json:"droplet_options,omitzero"`
}

// DigitalOcean says how its API is reached, and what of it is believed.
type DigitalOcean struct {
	// URL is the API endpoint. Change it to use a simulator.
	URL string `json:"url,omitzero" default:"https://api.digitalocean.com/"`
	// Allow has the private ranges outside their VPC that droplets may use. A droplet with any other address gets no
	// traffic and is reported by `doproxy status`. Use the same value on every node that can lead.
	Allow []netip.Prefix `json:"allow_addresses,omitzero" none:"none" check:"ipv4_network" twice:"ok"`
	// MetadataURL is the droplet metadata service for `doproxy setup`. Change it to use a simulator.
	MetadataURL string `json:"metadata_url,omitzero" none:"that of DigitalOcean"`
}

// Etcd says how the cluster's etcd is reached.
type Etcd struct {
	// Endpoints are the URLs of all etcd members.
	Endpoints []string `json:"endpoints,omitzero" default:"http://127.0.0.1:2379" twice:"ok"`
	// Username is the etcd user, if authentication is enabled. Not needed with a client certificate.
	Username string `json:"username,omitzero"`
	// PasswordFile is a file that contains only the password.
	PasswordFile string `json:"password_file,omitzero" path:"yes"`
	// CAFile is the CA certificate of the etcd members. It can hold several, and is read for each new connection.
	CAFile string `json:"ca_file,omitzero" none:"the system's" path:"yes"`
	// CertFile is a client certificate. It is read for each new connection, so a renewal needs no restart.
	CertFile string `json:"cert_file,omitzero" path:"yes"`
	// KeyFile is the certificate's private key.
	KeyFile string `json:"key_file,omitzero" path:"yes"`
	// LaunchedAs is the name of the cluster if `doproxy launch` installed this etcd. Do not set it yourself.
	LaunchedAs string `json:"launched_as,omitzero"`

	// Password is that in PasswordFile.
	Password Secret `json:"-"`
}

// Raft is this node's part in the integrated store.
type Raft struct {
	// Address is the host:port advertised to other members, required for them to join. A change is announced when the
	// agent starts.
	Address string `json:"address,omitzero" none:"port 7477 of advertise.private_ipv4, otherwise of this machine alone"`
	// Listen is the bind address for Raft traffic.
	Listen string `json:"listen,omitzero" none:"raft.address"`
	// Plain means that members connect without TLS (loopback addresses only). It applies to the whole cluster and cannot
	// be changed later.
	Plain bool `json:"plain,omitzero"`
	// DeadAfter is the time until an unresponsive member is removed, provided that three voters remain.
	DeadAfter time.Duration `json:"dead_after,omitzero" default:"10m" min:"1s" max:"720h"`

	// Alone says that the file names no address, so that no other node can reach this
	// one's store.
	Alone bool `json:"-"`
	// Unnamed says that the file names no store at all. The default was etcd once.
	Unnamed bool `json:"-"`
	// Founds says that a node that belongs to no store begins one by itself: it is Alone,
	// and its file is DOProxy's, which knows of no other node.
	Founds bool `json:"-"`
}

// API says where the agent serves its API.
type API struct {
	// Socket is the Unix socket for `doproxy` on this machine.
	Socket string `json:"socket,omitzero" default:"/run/doproxy/doproxy.sock" path:"yes"`
	// Listen is the list of TCP addresses for gRPC and JSON over HTTP. `[]` leaves only the socket.
	Listen []string `json:"listen,omitzero" default:"127.0.0.1:7475"`
	// HTTP is the address for the web UI, `/healthz`, `/readyz`, `/metrics` and `/alerts`, or `off`. The health endpoints
	// are public and report only pass or fail. Remote access to `/metrics` requires a viewer token.
	//
	// Once it is loaded, off is empty.
	HTTP string `json:"http,omitzero" default:"127.0.0.1:7476"`
	// Peer is the address at which other nodes query this one for traffic statistics and access logs, or `off`. It always
	// uses mutual TLS.
	Peer string `json:"peer,omitzero" none:"port 7478 of raft.address, otherwise of advertise.private_ipv4"`
	// TLS is for the addresses, not for the socket. It is nil for none.
	TLS *TLS `json:"tls,omitzero"`
	// RoleNames are the roles of callers without a token: `user:NAME` and `group:NAME` on the socket, `certificate:NAME`
	// by common name. `*` matches all others (at most `viewer` for users). Root and the agent's user always have full
	// access, HAProxy's workers none. `{}` grants no other access.
	RoleNames map[string]string `json:"roles,omitzero" none:"group:doproxy: admin"`

	// Roles are those of RoleNames.
	Roles auth.Roles `json:"-"`
}

// TLS says which certificate the API has, and which ones it takes.
type TLS struct {
	// Auto means that the cluster's CA issues and renews the node's certificate.
	Auto bool `json:"auto,omitzero"`
	// Names are extra hostnames and IPs for that certificate. It already covers the machine, `node`, `api.listen` and
	// `advertise`.
	Names []string `json:"names,omitzero" none:"none" check:"tls_name" fold:"idn" twice:"ok"`
	// CertFile is your own TLS certificate for `api.listen`, and for `api.http` if that is reachable from other machines.
	CertFile string `json:"cert_file,omitzero" path:"yes"`
	// KeyFile is the certificate's private key.
	KeyFile string `json:"key_file,omitzero" path:"yes"`
	// ClientCAFile is the CA that verifies client certificates (mTLS).
	ClientCAFile string `json:"client_ca_file,omitzero" path:"yes"`
}

// Audit says where the audit trail goes.
type Audit struct {
	// File is the node's audit log. Rotated files are kept in the same directory.
	File string `json:"file,omitzero" none:"audit.log in state_dir" path:"yes"`
	// MaxSizeMiB is the size in MiB at which the log is rotated.
	MaxSizeMiB int `json:"max_size_mib,omitzero" default:"16" min:"1" max:"1024"`
	// Files is the number of files to keep, including the current one.
	Files int `json:"files,omitzero" default:"10" min:"2" max:"1000"`
	// Syslog is a syslog target for a copy of each entry: `local`, or a URL such as `udp://10.132.0.9:514` or
	// `tcp://10.132.0.9:601`.
	Syslog string `json:"syslog,omitzero" none:"nowhere" check:"syslog"`
}

// The values of HAProxy.Mode.
const (
	Systemd = "systemd" // systemd supervises HAProxy; the master socket reloads it
	Managed = "managed" // the agent starts HAProxy
)

// HAProxy says how this node's HAProxy is run, and what its configuration is made of.
type HAProxy struct {
	// Mode is how HAProxy is started: by `haproxy.service` with doproxy's drop-in, or by the agent.
	Mode string `json:"mode,omitzero" oneof:"systemd managed"`
	// Binary is the HAProxy executable, used to validate configurations and started in managed mode.
	Binary string `json:"binary,omitzero" none:"found in PATH, /usr/sbin, /usr/local/sbin" path:"yes"`
	// ConfigFile is the generated HAProxy configuration. CONFIG in the systemd drop-in overrides it; without either, it
	// is /etc/haproxy/haproxy.cfg. A file that doproxy did not write is first saved as `FILE.before-doproxy`.
	ConfigFile string `json:"config_file,omitzero" none:"as the drop-in says; managed: haproxy.cfg in state_dir" path:"yes"`
	// Template is a custom configuration template.
	Template string `json:"template,omitzero" none:"built in" path:"yes"`
	// MasterSocket is the socket used to reload HAProxy (`haproxy -S`), at most 95 bytes.
	MasterSocket string `json:"master_socket,omitzero" none:"/run/haproxy-master.sock; managed: haproxy-master.sock in state_dir" path:"yes"`
	// CheckSocket is the path of `doproxy-check.socket`, which validates files that only root can read. If it is
	// unavailable, the agent validates as its own user.
	CheckSocket string `json:"check_socket,omitzero" none:"/run/doproxy-check.sock; managed: none" path:"yes"`
	// PIDFile is HAProxy's PID file.
	PIDFile string `json:"pid_file,omitzero" none:"/run/haproxy.pid; managed: haproxy.pid in state_dir" path:"yes"`
	// Bind is the list of HTTP listen addresses, such as `*:80`. `[]` disables HTTP. The default includes `[::]:80` if
	// the machine has IPv6.
	Bind []string `json:"bind,omitzero" default:"*:80" twice:"ok"`
	// BindTLS is the list of HTTPS and HTTP/2 listen addresses, used with `ingress.https` or `haproxy.certificate`. The
	// default includes `[::]:443` if the machine has IPv6.
	BindTLS []string `json:"bind_tls,omitzero" default:"*:443" twice:"ok"`
	// Certificate is your own TLS certificate: a PEM file with chain and key, or a directory of them. With
	// `ingress.https`, it is served for the names that it covers.
	Certificate string `json:"certificate,omitzero" path:"yes"`
	haproxy.Global
	// AuditInterval is how often HAProxy's runtime state is checked for drift and repaired.
	AuditInterval time.Duration    `json:"audit_interval,omitzero" default:"10s" min:"1s" max:"1h"`
	Timeouts      haproxy.Timeouts `json:"timeouts,omitzero"`

	// Binds are Bind and, with a certificate, BindTLS. TLSAddresses are those of BindTLS in any case: HAProxy takes clients there while the
	// cluster gets certificates.
	Binds        []haproxy.Bind `json:"-"`
	TLSAddresses []string       `json:"-"`
}

// Advertise has the node's own addresses; an invalid Addr is not set.
type Advertise struct {
	// PublicIPv4 is the address used in `ingress.dns` records and shown by `doproxy status`.
	PublicIPv4 netip.Addr `json:"public_ipv4,omitzero" none:"not known" check:"own_ipv4"`
	// PublicIPv6 is the same for IPv6.
	PublicIPv6 netip.Addr `json:"public_ipv6,omitzero" none:"not known" check:"own_ipv6"`
	// PrivateIPv4 is the address at which other nodes reach this one.
	PrivateIPv4 netip.Addr `json:"private_ipv4,omitzero" none:"not known" check:"own_ipv4"`
	// Droplet is this load balancer's droplet ID, required to hold a reserved IP.
	Droplet int64 `json:"droplet_id,omitzero" none:"not known" check:"droplet_id"`
	// Region is this load balancer's region. Droplets in other regions are reached as `backend.remote_address` specifies.
	Region string `json:"region,omitzero" none:"that of the droplet, which the agent asks DigitalOcean for" check:"slug" like:"nyc3"`
}

// PoolFile is an entry of pools.
type PoolFile struct {
	inventory.PoolSpec
	// Desired is nil if the file does not say how many droplets the pool is to have.
	Desired *int `json:"desired,omitzero" none:"min" min:"0" max:"1000" before:"min"`
}

// DropletOptionsFile is DOProxy's droplet_options.
type DropletOptionsFile struct {
	HostnamePrefix string `json:"hostname_prefix,omitzero"`
	Region         string `json:"region,omitzero"`
	Size           string `json:"size,omitzero"`
	Image          string `json:"image,omitzero" number:"ok"`
}

// YAML writes the file, the token included if there is one: give it mode 0600.
func (f *File) YAML() ([]byte, error) {
	data, err := encode(*f)
	if err != nil {
		return nil, fmt.Errorf("writing the configuration as YAML: %w", err)
	}
	return data, nil
}
