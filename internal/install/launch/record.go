package launch

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/inventory"
)

// record is what this machine knows of a launch beside what the account shows.
type record struct {
	Region string `json:"region"`
	Size   string `json:"size"`
	Image  string `json:"image"`
	VPC    string `json:"vpc,omitempty"`
	Nodes  int    `json:"nodes"`
	// URL is the API's, if it is not DigitalOcean's own, and Allow are the private addresses that it may name.
	URL   string         `json:"url,omitempty"`
	Allow []netip.Prefix `json:"allow_addresses,omitempty"`
	// SSHKeys are keys of the account that log in. Without any, the folder has a key of the cluster's own.
	SSHKeys []string `json:"ssh_keys,omitempty"`
	// ClusterKeys are the keys that the cluster named for new load balancers at the last run. They count if no node can be asked.
	ClusterKeys []string `json:"cluster_keys,omitempty"`
	// AdminFrom are the networks that launch's own firewall rules for SSH and the API admit; nil if that was never recorded.
	AdminFrom []string `json:"admin_from,omitempty"`
	// LoadBalancers is the setting that the cluster is to get or, with IsManaged, had at the last run. It is nil for older clusters.
	LoadBalancers *inventory.LoadBalancers `json:"load_balancers,omitempty"`
	IsManaged     bool                     `json:"managed,omitempty"`
	// HasEtcd says that launch installs etcd on the load balancers.
	HasEtcd bool `json:"etcd,omitempty"`

	// Founder is the machine that begins the store, from before it does so. UID is the cluster's, once it is there.
	Founder string `json:"founder,omitempty"`
	UID     string `json:"uid,omitempty"`
	// Unfinished is nil once the first launch has ended. Package session reads it too.
	Unfinished *unfinishedLaunch `json:"unfinished,omitempty"`
	// IsDiscovered says that the cluster was launched from another machine.
	IsDiscovered bool `json:"discovered,omitempty"`
	// IsRebuilding says that all load balancers were lost, and the new ones are not all set up yet.
	IsRebuilding bool `json:"rebuilding,omitempty"`
	// Reserves says that a reserved IP was asked for, for the founder, and ReservedIP which one it is.
	Reserves   bool       `json:"reserves,omitempty"`
	ReservedIP netip.Addr `json:"reserved_ip,omitzero"`
	// IPRequested is when the last request for that address was sent.
	IPRequested time.Time `json:"ip_requested,omitzero"`

	// Began is when the first load balancer was created, by DigitalOcean's clock.
	Began    time.Time                 `json:"began,omitzero"`
	Machines map[string]*machineRecord `json:"machines"`

	// IsUndone says that an undo has begun. It removes Tags, and leaves the droplets Kept of the cluster's pools alone.
	IsUndone bool     `json:"undone,omitempty"`
	Tags     []string `json:"tags,omitempty"`
	Kept     []int64  `json:"kept,omitempty"`
	// Records are the DNS records that the undo deletes.
	Records []dnsRecord `json:"dns_records,omitempty"`
	// IsEmptied says that an undo has deleted the droplets, so that the next one may find nothing of the cluster.
	IsEmptied bool `json:"emptied,omitempty"`
}

// machineRecord is what is known of one load balancer.
type machineRecord struct {
	// Requested is when its create was sent, and Droplet its id, once that is known.
	Requested time.Time `json:"requested"`
	Droplet   int64     `json:"droplet,omitempty"`
	Address   string    `json:"address,omitempty"`
	// FirstKey is the public host key that came with the user data. It counts until the machine has made HostKey.
	FirstKey string `json:"first_key,omitempty"`
	HostKey  string `json:"host_key,omitempty"`
	// IsReady says that the machine was set up to the end.
	IsReady bool `json:"ready,omitempty"`
	// MustRejoin says that the store was recovered on another machine, which has left this one out.
	MustRejoin bool `json:"must_rejoin,omitempty"`
}

// folder has the files of one cluster on this machine: the record, the key that logs in, the hosts' keys for ssh, and the certificate for
// the API. Its methods may be called concurrently.
type folder struct {
	path string
	lock *os.File

	mu     sync.Mutex
	record record
}

const recordFile = cloudaccount.LaunchFile

// openFolder reads the record in a folder, and keeps other runs out until close. The folder need not exist.
func openFolder(path string) (*folder, error) {
	f := &folder{path: path, record: record{Machines: map[string]*machineRecord{}}}
	if err := f.keepOthersOut(); errors.Is(err, fs.ErrNotExist) {
		return f, nil
	} else if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(f.file(recordFile))
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &f.record)
	}
	if err != nil {
		f.close()
		return nil, fmt.Errorf("read the launch state: %w", err)
	}
	if f.record.Machines == nil {
		f.record.Machines = map[string]*machineRecord{}
	}
	return f, nil
}

func (f *folder) keepOthersOut() error {
	lock, err := os.Open(f.path)
	if err != nil {
		return fmt.Errorf("the cluster's directory: %w", err)
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		lock.Close()
		return refused("another launch of this cluster is in progress",
			"wait for it to finish, or interrupt it and run the command again to resume")
	}
	f.lock = lock
	return nil
}

// create makes the folder if there is none.
func (f *folder) create() error {
	if f.lock != nil {
		return nil
	}
	if err := os.MkdirAll(f.path, 0o700); err != nil {
		return fmt.Errorf("the cluster's directory: %w", err)
	}
	if err := f.keepOthersOut(); err != nil {
		return err
	}
	if _, err := os.Stat(f.file(recordFile)); err == nil {
		return refused("another launch has just started this cluster", "run the command again")
	}
	return nil
}

func (f *folder) close() {
	if f.lock != nil {
		f.lock.Close() // which also unlocks it
	}
}

func (f *folder) file(name string) string { return filepath.Join(f.path, name) }

// isKnown says whether something was launched from here.
func (f *folder) isKnown() bool { return f.record.Region != "" }

// read returns a copy of the record.
func (f *folder) read() record {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.record
	r.Machines = make(map[string]*machineRecord, len(f.record.Machines))
	for name, m := range f.record.Machines {
		r.Machines[name] = new(*m)
	}
	return r
}

// machine returns what is known of a machine; zero if nothing is.
func (f *folder) machine(name string) machineRecord {
	if m := f.read().Machines[name]; m != nil {
		return *m
	}
	return machineRecord{}
}

// change changes the record and writes it to the disk.
func (f *folder) change(edit func(*record)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	edit(&f.record)
	data, err := json.MarshalIndent(f.record, "", "  ")
	if err == nil {
		err = inventory.WritePrivate(f.file(recordFile), append(data, '\n'))
	}
	if err == nil {
		err = inventory.WritePrivate(f.file("known_hosts"), f.record.knownHosts())
	}
	if err != nil {
		return fmt.Errorf("save the launch state: %w", err)
	}
	return nil
}

func (f *folder) changeMachine(name string, edit func(*machineRecord)) error {
	return f.change(func(r *record) {
		if r.Machines[name] == nil {
			r.Machines[name] = &machineRecord{}
		}
		edit(r.Machines[name])
	})
}

// knownHosts returns the hosts' keys in the form that ssh reads.
func (r *record) knownHosts() []byte {
	var lines []string
	for _, m := range r.Machines {
		if m.Address != "" && m.HostKey != "" {
			lines = append(lines, m.Address+" "+m.HostKey+"\n")
		}
	}
	slices.Sort(lines)
	return []byte(strings.Join(lines, ""))
}

// remove deletes the folder with all that is in it.
func (f *folder) remove() error {
	if err := os.RemoveAll(f.path); err != nil {
		return fmt.Errorf("remove the cluster's directory: %w", err)
	}
	return nil
}
