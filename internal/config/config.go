// Package config reads doproxy.yml, DOProxy's own as well as doproxy's, and
// the pool files of `doproxy apply`. Decoding is strict: whatever the program
// would not understand is an error that names file, line, key, value and fix,
// and all errors of a file are reported at once.
package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscaler/prometheus"
	"github.com/doproxy/doproxy/inventory"
)

// SupervisorVariable is the environment variable in which a supervisor that always starts the agent again gives its name.
const SupervisorVariable = "DOPROXY_SUPERVISOR"

// Config is what an agent runs on: checked, with every default filled in and
// every file name absolute.
type Config struct {
	// File is the name it was read from, absolute.
	File string
	// Warnings are for the operator to read; nothing is broken.
	Warnings []string

	Cluster string
	Node    string
	// Supervisor is what starts the agent again when it ends, such as "systemd", by its own word in SupervisorVariable; empty is
	// not known.
	Supervisor string

	Token Secret
	// NeverLead: the node only balances, so it needs no token.
	NeverLead bool
	// NoCloud means that the node has no token, and may lead nevertheless.
	NoCloud bool
	// TokenFrom says where the token is from, for logs: "environment variable
	// DOPROXY_TOKEN", "token_file /etc/doproxy/token" or "token".
	TokenFrom    string
	DigitalOcean DigitalOcean

	// Store is where the inventory is: StoreEtcd or StoreRaft. The other is
	// configured too if its own field is not nil.
	Store    string
	Etcd     *Etcd
	Raft     *Raft
	API      API
	Audit    Audit
	StateDir string
	// UserDataDir has the files that a pool's user_data_source may name.
	UserDataDir string
	// MetricsCredentials are for the Prometheus servers that pools name in autoscaling.metrics.
	MetricsCredentials prometheus.Credentials
	// NameServer is the DNS server that says where names lead, as host:port; empty asks those of the machine.
	NameServer string
	LeaseTTL   time.Duration // of the leader; whole seconds
	NodeTTL    time.Duration // of a node's report; whole seconds
	HAProxy    HAProxy
	Fleet      fleet.Settings
	Advertise  Advertise

	// Pools are those to create if the cluster does not have them yet.
	Pools []Pool
	// Settings are those to begin with if the cluster has none yet; nil if the
	// file has neither limits nor ingress.
	Settings *inventory.Settings

	// InventoryFile is DOProxy's old inventory; empty if the file names none.
	InventoryFile string
	// Inventory are the droplets in it, to be imported when the pool of a file of
	// DOProxy's own is created.
	Inventory []int64
}

// DigitalOceanURL is where the API is that manages real droplets.
const DigitalOceanURL = "https://api.digitalocean.com/"

// The values of Config.Store.
const (
	StoreEtcd = "etcd"
	StoreRaft = "raft" // kept by the agents themselves
)

// Pool is a pool as written. What is left out of Backend and Policy is zero,
// which means the defaults that package inventory names.
type Pool struct {
	inventory.PoolSpec
	// Desired is Min if it is not written.
	Desired    int
	DesiredSet bool // it is written
}

// DefaultMax is a pool's max if it is not written.
const DefaultMax = 20

// world is all that loading asks of the machine.
type world struct {
	env      func(string) (string, bool)
	hostname func() (string, error)
	stat     func(string) (fs.FileInfo, error)
	read     func(string) ([]byte, error)
	// exposures returns warnings about a file with secrets. It is nil on a node.
	exposures func(path string) []string
	// mayOmitImage means that the file goes to a cluster, which has a container's image or gets it with the request.
	mayOmitImage bool
	accounts
}

func machine(env func(string) (string, bool)) world {
	if env == nil {
		env = func(string) (string, bool) { return "", false }
	}
	return world{env: env, hostname: os.Hostname, stat: os.Stat, read: os.ReadFile, accounts: accounts{userAccount, groupNumber}}
}

// Load reads the agent's configuration and the files that it names. env is
// os.LookupEnv, or nil for no environment. The error joins an *Error for each
// thing that is wrong.
func Load(path string, env func(string) (string, bool)) (*Config, error) {
	w := machine(env)
	data, err := w.readFile(path)
	if err != nil {
		return nil, &Error{File: path, Message: "cannot be read: " + err.Error()}
	}
	return parse(path, data, w)
}

// Parse is Load for a file that is read already. Files that it names are
// looked for from the folder of file.
func Parse(file string, data []byte, env func(string) (string, bool)) (*Config, error) {
	return parse(file, data, machine(env))
}

// Decode reads a file as it is written: strictly, but with no defaults and no
// look at the values beyond their types.
func Decode(file string, data []byte) (*File, error) {
	p := newProblems(file)
	f, _, _ := decodeFile(p, data)
	if err := p.err(); err != nil {
		return nil, err
	}
	return f, nil
}

// decodeFile says whether the file is a mapping in YAML, so that it is worth
// looking at the values, whatever is wrong with them.
func decodeFile(p *problems, data []byte) (f *File, texts []namedText, ok bool) {
	f = &File{}
	docs := documents(p, data)
	if len(p.errors) > 0 {
		return nil, nil, false
	}
	if len(docs) > 1 {
		p.addAt(docs[1].Line, "", "starts a second YAML document: a configuration must be a single document")
	}
	if len(docs) > 0 {
		texts = decode(p, docs[0], f)
		if docs[0].Kind != yaml.MappingNode {
			return nil, nil, false
		}
	}
	return f, texts, true
}

func parse(file string, data []byte, w world) (*Config, error) {
	p := newProblems(file)
	f, texts, ok := decodeFile(p, data)
	if !ok {
		return nil, p.err()
	}
	abs, err := filepath.Abs(file)
	if err != nil {
		return nil, &Error{File: file, Message: "cannot be resolved to an absolute path: " + err.Error()}
	}
	r := &resolver{problems: p, world: w, file: f, dir: filepath.Dir(abs)}
	r.readTexts(texts)
	c := r.config()
	c.File = abs
	c.Warnings = r.warnings
	if err := p.err(); err != nil {
		return nil, err
	}
	return c, nil
}

// SavedInventoryFile returns the file with the node's last copy of the inventory.
func (c *Config) SavedInventoryFile() string { return filepath.Join(c.StateDir, "inventory.json") }
