package balancers

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/election"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

const (
	small, large = "s-1vcpu-1gb", "s-2vcpu-4gb"
	cloudHost    = "127.0.0.1:80"
)

var siteAddress = netip.MustParseAddr("203.0.113.10")

// world runs the controller against dosim in simulated time. It plays the nodes, the store's membership and the ingress controller, and
// checks the invariants at every change.
type world struct {
	*controltest.Cluster
	inventory.PlainSealer
	t       *testing.T
	sim     *dosim.Sim
	api     http.RoundTripper
	admin   dosim.Admin
	account *digitalocean.Account // the operator's

	mu      sync.Mutex
	nodes   map[string]*fakeNode
	holder  string // of the reserved IP
	leader  string
	endTerm context.CancelCauseFunc
	created []string
	// The leader is killed at step killAt. Steps are the moments before and after each write and each change.
	steps, killAt int
	installErr    error
	installTime   map[string]time.Duration // by machine
	checkErr      error
	features      int // of the nodes, if they are outdated
	membersErr    error
	obstacle      Obstacle
	updates       []provision.Updates // of each installation
	lost          []string            // as of the last installation
	// lostSecret cannot be unsealed, as after a recovery.
	lostSecret []byte
}

type fakeNode struct {
	droplet                                          int64
	address                                          string
	joined                                           time.Time
	sessions                                         int
	isDown, isListening, isExpelled, hasBootstrapKey bool
	isMemberDown                                     bool // only its etcd member
}

func (n *fakeNode) isVoter() bool { return !n.isExpelled && time.Since(n.joined) >= 10*time.Second }

func run(t *testing.T, test func(*world)) {
	runUnmanaged(t, func(w *world) {
		w.scale(3)
		w.awaitFull(3, small)
		test(w)
	})
}

// runUnmanaged starts three nodes without the section load_balancers.
func runUnmanaged(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		sim, err := dosim.New(dosim.Options{
			BootDelay: 20 * time.Second, AppDelay: 1000 * time.Hour, DeleteDelay: 2 * time.Second, ListLag: 8 * time.Second, GetLag: 5 * time.Second,
		})
		if err != nil {
			t.Fatal(err)
		}
		defer sim.Close()
		w := &world{Cluster: controltest.NewCluster(t), t: t, sim: sim, api: &dosim.Transport{Sim: sim, Host: cloudHost}, nodes: map[string]*fakeNode{}}
		defer w.Stop()
		w.admin, w.account = dosim.Admin{URL: "http://" + cloudHost, Client: &http.Client{Transport: w.api}}, w.open(w.api)
		for n := range 3 {
			w.create(provision.MachineName("shop", n+1))
		}
		time.Sleep(30 * time.Second)
		for _, d := range sim.Droplets() {
			w.nodes[d.Name] = &fakeNode{droplet: int64(d.ID), address: d.Public}
		}
		w.configure(func(s *inventory.Settings) {
			s.Ingress.ReservedIPs, s.LoadBalancers = []netip.Addr{siteAddress}, nil
		})
		w.Go(func(ctx context.Context) {
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				w.edit(w.tick)
			}
		})
		w.Go(w.lead)
		test(w)
	})
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) open(transport http.RoundTripper) *digitalocean.Account {
	account, err := digitalocean.NewAccount(digitalocean.Options{
		Token: digitalocean.StaticToken(dosim.DefaultToken), BaseURL: "http://" + cloudHost + "/", Transport: transport,
	})
	w.check(err)
	return account
}

func (w *world) create(name string) {
	_, err := w.account.CreateDroplet(w.t.Context(), name,
		inventory.Template{Region: "nyc3", Size: small, Image: "debian-12-x64", Tags: []string{provision.Tag("shop")}})
	w.check(err)
}

func (w *world) destroy(name string) {
	w.check(w.account.DeleteDroplet(w.t.Context(), w.State().Machines.ByName[name].Droplet))
	time.Sleep(4 * time.Second)
}

func (w *world) edit(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) configure(change func(*inventory.Settings)) {
	w.Update(func(s *inventory.State) (inventory.Guard, inventory.Op) {
		next := *s.Settings
		next.LoadBalancers = new(*cmp.Or(next.LoadBalancers, &inventory.LoadBalancers{}))
		change(&next)
		return inventory.Put(w.Keys, &next)
	})
	time.Sleep(time.Second)
}

// tick writes the nodes' reports and moves the reserved IP.
func (w *world) tick() {
	s, droplets := w.State(), w.sim.Droplets()
	var eligible []string
	for name, n := range w.nodes {
		n.isDown = n.isDown || !slices.ContainsFunc(droplets, func(d dosim.DropletView) bool { return d.Name == name })
		member, report := s.Members.Get(name), s.Nodes.Get(name)
		switch {
		case n.isDown || n.isExpelled:
			if report != nil {
				w.Delete(w.Keys.Node(name))
			}
			if name == w.leader {
				w.endTerm(election.ErrDeposed)
			}
		case member == nil:
			w.Put(w.Keys.Member(name), inventory.Member{Name: name, Joined: time.Now(), Droplet: n.droplet})
		case report == nil || report.Drained == member.Drained.IsZero() || report.Sessions != n.sessions:
			w.Put(w.Keys.Node(name), map[string]any{
				"name": name, "droplet": n.droplet, "haproxy": "running", "applied": 1, "binds": []string{"0.0.0.0:80"},
				"drained": !member.Drained.IsZero(), "sessions": n.sessions, "features": cmp.Or(w.features, inventory.KnownFeatures()),
			})
		case member.Drained.IsZero():
			eligible = append(eligible, name)
		}
	}
	if len(eligible) > 0 && !slices.Contains(eligible, w.holder) {
		w.holder = slices.Min(eligible)
		w.Put(w.Keys.Assignment(siteAddress), inventory.Assignment{Address: siteAddress, Node: w.holder, Verified: time.Now()})
	}
}

// lead runs one term after another, each on another node than the last.
func (w *world) lead(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
		term, end := context.WithCancelCause(ctx)
		op := inventory.Op{Key: w.Keys.Leader()}
		w.edit(func() {
			for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
				if n := w.nodes[name]; name != w.leader && !n.isDown && n.isVoter() {
					w.leader = name
					break
				}
			}
			w.endTerm, op.Value = end, []byte(w.leader)
		})
		if began, err := w.Store.Commit(ctx, inventory.Txn{Ops: []inventory.Op{op}}); err == nil {
			_ = control.Run(term, w, began, w.Options, New(Options{
				Keys: w.Keys, Account: w.open(w), Store: w, Installer: w, Dial: w.dial, CheckAddition: w.checkAddition,
			}))
		}
		end(nil)
	}
}

// step makes one of the leader's changes. The leader may be killed just before or just after it.
func (w *world) step(ctx context.Context, change func() error) error {
	survives := func() bool {
		w.edit(func() {
			if w.steps++; w.steps == w.killAt {
				w.endTerm(election.ErrDeposed)
			}
		})
		return ctx.Err() == nil
	}
	if !survives() {
		return ctx.Err()
	}
	if err := change(); survives() {
		return err
	}
	return ctx.Err()
}

// lockedStep is step for a change of the world's own fields.
func (w *world) lockedStep(ctx context.Context, change func()) error {
	return w.step(ctx, func() error { w.edit(change); return nil })
}

func (w *world) Commit(ctx context.Context, txn inventory.Txn) (rev inventory.Revision, err error) {
	if txn.Ops[0].Key == w.Keys.Report() {
		return w.Store.Commit(ctx, txn)
	}
	err = w.step(ctx, func() (err error) { rev, err = w.Store.Commit(ctx, txn); return err })
	return rev, err
}

func (w *world) RoundTrip(r *http.Request) (response *http.Response, err error) {
	if r.Method == http.MethodGet {
		return w.api.RoundTrip(r)
	}
	if err := w.step(r.Context(), func() (err error) {
		w.checkRequest(r)
		response, err = w.api.RoundTrip(r) //nolint:bodyclose // It is returned.
		return err
	}); err != nil {
		return nil, err
	}
	return response, nil
}

// checkRequest fails the test for a create that is repeated or not on record, and for the delete of a node that is in use.
func (w *world) checkRequest(r *http.Request) {
	time.Sleep(time.Millisecond) // for the mirror
	w.mu.Lock()
	defer w.mu.Unlock()
	changing := slices.DeleteFunc(w.State().Machines.All(), func(m inventory.Machine) bool {
		return m.Phase == inventory.MachineActive || m.IsStuck && !strings.HasSuffix(r.URL.Path, fmt.Sprint(m.Droplet)) &&
			(m.HostKey == "" || !strings.HasSuffix(r.URL.Path, provision.HostKeyTag("shop", m.HostKey)))
	})
	if len(changing) != 1 {
		w.t.Errorf("%s %s while %d machines are changing", r.Method, r.URL.Path, len(changing))
		return
	}
	switch m, n := changing[0], w.nodes[changing[0].Name]; {
	case r.URL.Path == "/v2/droplets":
		if m.Phase != inventory.MachineRequested || slices.Contains(w.droplets(), m.Name) {
			w.t.Errorf("%s is created in phase %s, beside %v", m.Name, m.Phase, w.droplets())
		}
		w.created = append(w.created, m.Name)
	case strings.HasPrefix(r.URL.Path, "/v2/droplets/"):
		if !strings.HasSuffix(r.URL.Path, fmt.Sprint(m.Droplet)) || w.holder == m.Name || n != nil && (!n.isExpelled || n.isListening) {
			w.t.Errorf("DELETE %s for %s, which is %+v; %s has the address", r.URL.Path, m.Name, n, w.holder)
		}
	}
}

func (w *world) dial(_ context.Context, _, address string) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		if n.isListening && address == n.address+":80" {
			conn, _ := net.Pipe()
			return conn, nil
		}
	}
	return nil, os.ErrDeadlineExceeded
}

func (w *world) Members(context.Context) (all inventory.Membership, err error) {
	w.edit(func() {
		err = w.membersErr
		for name, n := range w.nodes {
			if !n.isExpelled {
				all.Members = append(all.Members, inventory.StoreMember{Node: name, Healthy: !n.isDown && !n.isMemberDown, Voter: n.isVoter()})
			}
		}
	})
	return all, err
}

func (w *world) checkAddition(context.Context, []string) (o Obstacle, _ error) {
	w.edit(func() { o = w.obstacle })
	return o, nil
}

func (w *world) Remove(ctx context.Context, name string, _ bool) error {
	return w.lockedStep(ctx, func() {
		w.nodes[name].isExpelled = true
		voters := slices.DeleteFunc(slices.Collect(maps.Values(w.nodes)), func(n *fakeNode) bool { return n.isDown || !n.isVoter() })
		if len(voters) < w.State().Settings.LoadBalancers.Count || name == w.leader {
			w.t.Errorf("%s leaves %d healthy voters behind; %s leads", name, len(voters), w.leader)
		}
	})
}

func (w *world) Unseal(ctx context.Context, sealed []byte) ([]byte, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if slices.Equal(sealed, w.lostSecret) {
		return nil, inventory.ErrSecretLost
	}
	return w.PlainSealer.Unseal(ctx, sealed)
}

func (w *world) StepDown(ctx context.Context) error {
	return w.lockedStep(ctx, func() { w.endTerm(election.ErrDeposed) })
}

func (w *world) Check() (err error) {
	w.edit(func() { err = w.checkErr })
	return err
}

func (w *world) PrepareHostKey(ctx context.Context, _ Target) (string, error) {
	key, err := provision.NewKeyPair()
	return key.Public, w.step(ctx, func() error { return err })
}

func (w *world) Install(ctx context.Context, t Target, _ []netip.Addr) error {
	var takes time.Duration
	w.edit(func() { takes = w.installTime[t.Name] })
	select {
	case <-ctx.Done():
	case <-time.After(takes):
	}
	return w.step(ctx, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.updates = append(w.updates, t.Updates)
		w.lost = t.Lost
		for _, d := range w.sim.Droplets() {
			if d.Name != t.Name || w.nodes[d.Name] != nil || w.installErr != nil {
				continue
			}
			if strings.Count(d.UserData, "BEGIN OPENSSH PRIVATE KEY") != 1 || strings.Contains(d.UserData, dosim.DefaultToken) {
				w.t.Errorf("the first host key is not the only secret in:\n%s", d.UserData)
			}
			w.nodes[d.Name] = &fakeNode{droplet: int64(d.ID), address: d.Public, joined: time.Now(), hasBootstrapKey: true}
		}
		return w.installErr
	})
}

func (w *world) Revoke(ctx context.Context, t Target) error {
	return w.lockedStep(ctx, func() { w.nodes[t.Name].hasBootstrapKey = false })
}

func (w *world) droplets() (names []string) {
	for _, d := range w.sim.Droplets() {
		names = append(names, d.Name)
	}
	slices.Sort(names)
	return names
}

// expectDroplets checks the ordinals of the account's droplets after some time.
func (w *world) expectDroplets(after time.Duration, want string) {
	w.t.Helper()
	time.Sleep(after)
	if got := strings.ReplaceAll(strings.Join(w.droplets(), " "), "shop-lb-", ""); got != want {
		w.t.Fatalf("droplets %s, want %s: %+v", got, want, w.Report().Conditions)
	}
}

func (w *world) await(what string, isSo func() bool) {
	w.t.Helper()
	for deadline := time.Now().Add(2 * time.Hour); !isSo(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			w.t.Fatalf("no %s: droplets %v, conditions %+v", what, w.droplets(), w.Report().Conditions)
		}
	}
}

func (w *world) awaitCondition(text string) {
	w.t.Helper()
	w.await(text, func() bool {
		return slices.ContainsFunc(w.Report().Conditions, func(c inventory.Condition) bool { return strings.Contains(c.Message, text) })
	})
}

// awaitFull waits until the record, the members and the account have the same serving machines, and nothing is left over.
func (w *world) awaitFull(count int, size string) {
	w.t.Helper()
	w.await("full cluster", func() bool {
		s := w.State()
		return len(s.Machines.All()) == count && s.Members.Len() == count && s.Nodes.Len() == count && len(w.droplets()) == count &&
			s.Machines.Changing() == "" && len(w.Report().Conditions) == 0 &&
			!slices.ContainsFunc(s.Machines.All(), func(m inventory.Machine) bool { return m.Size != size })
	})
	w.edit(func() {
		for _, m := range w.State().Machines.All() {
			if w.nodes[m.Name].hasBootstrapKey || m.Bootstrap != nil || !w.State().Members.Get(m.Name).Drained.IsZero() {
				w.t.Errorf("%s is drained, or still has its bootstrap key", m.Name)
			}
		}
	})
}
