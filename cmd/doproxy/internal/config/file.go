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
	// Cluster is the cluster to which the node belongs. Nodes with the same store and the same cluster work together.
	Cluster string `json:"cluster,omitzero" default:"default" check:"name"`
	// Node is this node's name in the cluster; no two nodes may share one.
	Node string `json:"node,omitzero" none:"the hostname's first label" check:"name"`
	// Token is a DigitalOcean token.
	Token Secret `json:"token,omitzero"`
	// TokenFile is a file that holds the token and nothing else.
	TokenFile string `json:"token_file,omitzero" path:"yes"`
	// NeverLead means that this node only balances: it is never elected, and needs no token. At least two nodes of a cluster should be able
	// to lead.
	NeverLead    bool         `json:"never_lead,omitzero"`
	DigitalOcean DigitalOcean `json:"digitalocean,omitzero"`
	// Store is who keeps the inventory: the agents themselves (raft), or an etcd that you run. Without this key it is etcd if that key is
	// there. While the other one is configured too, `doproxy store migrate` can move the inventory.
	Store string `json:"store,omitzero" oneof:"raft etcd"`
	Etcd  Etcd   `json:"etcd,omitzero"`
	Raft  Raft   `json:"raft,omitzero"`
	API   API    `json:"api,omitzero"`
	Audit Audit  `json:"audit,omitzero"`
	// StateDir is where the agent keeps the last inventory that it saw, so that it can start without the store; and its part of the
	// integrated store, in `raft`.
	StateDir string `json:"state_dir,omitzero" default:"/var/lib/doproxy" path:"yes"`
	// UserDataDir has the files that a pool's `user_data_source` may name on this node.
	UserDataDir string `json:"user_data_dir,omitzero" default:"/etc/doproxy/user-data" path:"yes"`
	// MetricsCredentialsFile says as whom to ask the Prometheus servers of `autoscaling.metrics[].url`, so that no password stands there.
	// Each line is as in curl's `--netrc-file`: `machine 10.132.0.9 login NAME password PASSWORD`. Put it on each node that may lead, and
	// restart the agent after a change.
	MetricsCredentialsFile string `json:"metrics_credentials_file,omitzero" path:"yes"`
	// NameServer is the DNS server that is asked where names lead, before a certificate is ordered for them. Name one, such as `1.1.1.1`, if
	// names lead elsewhere within your network.
	NameServer string `json:"name_server,omitzero" none:"those of the machine"`
	// LeaseTTL is how long after the leader went silent another node leads, with `store: etcd`.
	LeaseTTL time.Duration `json:"lease_ttl,omitzero" default:"2s" min:"2s" max:"1m" step:"1s"`
	// NodeTTL is how long after a node went silent nobody waits for it any more, and what it holds goes elsewhere.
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
	Pools    []PoolFile          `json:"pools,omitzero"`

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
	// URL is the API's; another one to work with a simulator.
	URL string `json:"url,omitzero" default:"https://api.digitalocean.com/"`
	// Allow has private addresses that droplets may have outside of the range of their VPC. HAProxy is sent to no other: a droplet for which
	// DigitalOcean names one is set aside, and `doproxy status` says so. Write it alike on all nodes that may lead.
	Allow []netip.Prefix `json:"allow_addresses,omitzero" none:"none" check:"ipv4_network" twice:"ok"`
	// MetadataURL is the service that says which droplet this machine is, for `doproxy setup`; another one to work with a simulator.
	MetadataURL string `json:"metadata_url,omitzero" none:"that of DigitalOcean"`
}

// Etcd says how the cluster's etcd is reached.
type Etcd struct {
	// Endpoints are the members of the etcd cluster. Name all of them.
	Endpoints []string `json:"endpoints,omitzero" default:"http://127.0.0.1:2379" twice:"ok"`
	// Username is a user of etcd, if it has authentication. Not needed with a client certificate.
	Username string `json:"username,omitzero"`
	// PasswordFile is a file that holds the password and nothing else.
	PasswordFile string `json:"password_file,omitzero" path:"yes"`
	// CAFile has the authority that signed the members' certificates.
	CAFile string `json:"ca_file,omitzero" none:"the system's" path:"yes"`
	// CertFile is a client certificate.
	CertFile string `json:"cert_file,omitzero" path:"yes"`
	// KeyFile is its key.
	KeyFile string `json:"key_file,omitzero" path:"yes"`

	// Password is that in PasswordFile.
	Password Secret `json:"-"`
}

// Raft is this node's part in the integrated store.
type Raft struct {
	// Address is where the other members reach this node, as host:port. Without it no other node can join. It may change: the agent
	// announces it to the others when it starts.
	Address string `json:"address,omitzero" none:"port 7477 of advertise.private_ipv4, otherwise of this machine alone"`
	// Listen is where the agent takes them.
	Listen string `json:"listen,omitzero" none:"raft.address"`
	// Plain means that members speak without TLS; only if all addresses are loopback. It holds for a whole cluster, from its beginning on.
	Plain bool `json:"plain,omitzero"`
	// DeadAfter is how long a member may be silent before it is removed, while three voters remain.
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
	// Listen is where gRPC and JSON over HTTP are served beside the socket, as a list of addresses. `[]` is nowhere.
	Listen []string `json:"listen,omitzero" default:"127.0.0.1:7475"`
	// HTTP is where `/healthz`, `/readyz`, `/metrics`, `/alerts` and the page are served; `off` is nowhere. The first two answer
	// everybody, with yes or no; `/metrics` answers this machine, and others with a token of the role viewer.
	//
	// Once it is loaded, off is empty.
	HTTP string `json:"http,omitzero" default:"127.0.0.1:7476"`
	// TLS is for the addresses, not for the socket. It is nil for none.
	TLS *TLS `json:"tls,omitzero"`
	// RoleNames are the roles of those who call without a token: `user:NAME` and `group:NAME` over the socket, `certificate:NAME` by the
	// common name of their certificate; `*` is everybody else, as a user with no more than `viewer`. Root and the agent's own user may do
	// everything, and HAProxy's workers nothing. `{}` is nobody else.
	RoleNames map[string]string `json:"roles,omitzero" none:"group:doproxy: admin"`

	// Roles are those of RoleNames.
	Roles auth.Roles `json:"-"`
}

// TLS says which certificate the API has, and which ones it takes.
type TLS struct {
	// Auto means that the cluster's own authority issues the node's certificate, and renews it.
	Auto bool `json:"auto,omitzero"`
	// Names are further names and addresses by which clients reach the node, for that certificate. It has those of the machine, of `node`,
	// `api.listen` and `advertise`.
	Names []string `json:"names,omitzero" none:"none" check:"tls_name" twice:"ok"`
	// CertFile is a certificate of yours instead, for the addresses of `api.listen`, and of `api.http` if other machines can reach that.
	CertFile string `json:"cert_file,omitzero" path:"yes"`
	// KeyFile is its key.
	KeyFile string `json:"key_file,omitzero" path:"yes"`
	// ClientCAFile has the authority whose client certificates say who calls.
	ClientCAFile string `json:"client_ca_file,omitzero" path:"yes"`
}

// Audit says where the audit trail goes.
type Audit struct {
	// File is the node's audit trail. The full files stand beside it.
	File string `json:"file,omitzero" none:"audit.log in state_dir" path:"yes"`
	// MaxSizeMiB is how long a file gets, in MiB. Then a new one begins.
	MaxSizeMiB int `json:"max_size_mib,omitzero" default:"16" min:"1" max:"1024"`
	// Files is how many files are kept, the present one included.
	Files int `json:"files,omitzero" default:"10" min:"2" max:"1000"`
	// Syslog is where a copy of each entry goes: `local`, or such as `udp://10.132.0.9:514` or `tcp://10.132.0.9:601`.
	Syslog string `json:"syslog,omitzero" none:"nowhere" check:"syslog"`
}

// The values of HAProxy.Mode.
const (
	Systemd = "systemd" // systemd supervises HAProxy; the master socket reloads it
	Managed = "managed" // the agent starts HAProxy
)

// HAProxy says how this node's HAProxy is run, and what its configuration is made of.
type HAProxy struct {
	// Mode is who runs HAProxy: `haproxy.service` with doproxy's drop-in, or the agent itself.
	Mode string `json:"mode,omitzero" oneof:"systemd managed"`
	// Binary is the program, to check configurations and, if managed, to run.
	Binary string `json:"binary,omitzero" none:"found in PATH, /usr/sbin, /usr/local/sbin" path:"yes"`
	// ConfigFile is the file that doproxy writes and HAProxy reads. What the drop-in has as CONFIG goes before this key; if it has none, the
	// default is /etc/haproxy/haproxy.cfg. A file that doproxy did not
	// write is kept as `FILE.before-doproxy` before it is replaced.
	ConfigFile string `json:"config_file,omitzero" none:"as the drop-in says; managed: haproxy.cfg in state_dir" path:"yes"`
	// Template is a template of your own.
	Template string `json:"template,omitzero" none:"built in" path:"yes"`
	// MasterSocket is that through which HAProxy is reloaded (`haproxy -S`), at most 95 bytes.
	MasterSocket string `json:"master_socket,omitzero" none:"/run/haproxy-master.sock; managed: haproxy-master.sock in state_dir" path:"yes"`
	// CheckSocket is where `doproxy-check.socket` has files checked that only root reads. If nobody serves it, the agent checks with its own
	// rights.
	CheckSocket string `json:"check_socket,omitzero" none:"/run/doproxy-check.sock; managed: none" path:"yes"`
	// PIDFile is the file with the number of HAProxy's process.
	PIDFile string `json:"pid_file,omitzero" none:"/run/haproxy.pid; managed: haproxy.pid in state_dir" path:"yes"`
	// Bind is where clients connect, as a list of addresses such as `*:80` or `[::]:80`. `[]` is nowhere. The default includes
	// `[::]:80` if the machine has IPv6.
	Bind []string `json:"bind,omitzero" default:"*:80" twice:"ok"`
	// BindTLS is the same with TLS and HTTP/2, while there is `ingress.https` or `haproxy.certificate`. The default includes `[::]:443`
	// if the machine has IPv6.
	BindTLS []string `json:"bind_tls,omitzero" default:"*:443" twice:"ok"`
	// Certificate is one of your own: PEM with chain and key, or a folder of such files. With `ingress.https` it is shown for its names.
	Certificate string `json:"certificate,omitzero" path:"yes"`
	haproxy.Global
	// AuditInterval is how often HAProxy's own answer is compared with what is wanted, and fixed.
	AuditInterval time.Duration    `json:"audit_interval,omitzero" default:"10s" min:"1s" max:"1h"`
	Timeouts      haproxy.Timeouts `json:"timeouts,omitzero"`

	// Binds are Bind and, with a certificate, BindTLS. TLSAddresses are those of BindTLS in any case: HAProxy takes clients there while the
	// cluster gets certificates.
	Binds        []haproxy.Bind `json:"-"`
	TLSAddresses []string       `json:"-"`
}

// Advertise has the node's own addresses; an invalid Addr is not set.
type Advertise struct {
	// PublicIPv4 is what the DNS records of `ingress.dns` are made of, and what `doproxy status` shows.
	PublicIPv4 netip.Addr `json:"public_ipv4,omitzero" none:"not known" check:"own_ipv4"`
	// PublicIPv6 is the same for IPv6.
	PublicIPv6 netip.Addr `json:"public_ipv6,omitzero" none:"not known" check:"own_ipv6"`
	// PrivateIPv4 is where the other nodes reach this one.
	PrivateIPv4 netip.Addr `json:"private_ipv4,omitzero" none:"not known" check:"own_ipv4"`
	// Droplet is this load balancer's own DigitalOcean id. A node without it holds no reserved IP.
	Droplet int64 `json:"droplet_id,omitzero" none:"not known" check:"droplet_id"`
	// Region is where this load balancer is: it reaches the droplets of other regions in another way.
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
