package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli/sitecheck"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// launcher carries out a plan.
type launcher struct {
	clients
	*spec
	installed sync.Map // the names of the machines that this run has installed, with the warnings about their updates
	wait      waiter
	etcd      *etcdCluster // nil on Raft
	keys      []string     // of new load balancers
	fetching  sync.Mutex   // held while the program is fetched
}

// launch carries out a plan, and shows the outcome.
func (l *launcher) launch(ctx context.Context, p *plan) error {
	hadAddress := l.folder.read().ReservedIP.IsValid()
	l.steps = l.console.Steps("Launching " + l.cluster)
	out, err := l.carryOut(ctx, p)
	l.steps.Close()
	l.warnOfUpdates()
	for _, c := range l.wait.outdated {
		l.console.Warnf("%s; %s", c.GetMessage(), c.GetFix())
	}
	if err != nil {
		f := failure(err)
		if !errors.As(err, new(startError)) {
			f.Fix = append(f.Fix, "run the same command again to resume: nothing is created twice")
		}
		if l.isNew && !hadAddress { // no client can know the address that this would release
			f.Fix = append(f.Fix, "or remove what was created: `doproxy cluster delete "+l.cluster+"`")
		}
		return f
	}
	for _, warning := range out.siteWarnings {
		l.console.Warnf("%s", warning)
	}
	out.Unrecovered = l.wait.unrecovered
	for _, p := range l.wait.failing {
		out.Failing = append(out.Failing, p.id)
	}
	if l.console.IsJSON() {
		return cmp.Or(l.console.JSON(out), l.wait.failingError())
	}
	l.showOutcome(out)
	return l.wait.failingError()
}

// carryOut does what a plan says, and returns a member of the cluster. The caller closes all remotes.
func (l *launcher) carryOut(ctx context.Context, p *plan) (*outcome, error) {
	if err := l.prepareAccount(ctx, p); err != nil {
		return nil, err
	}
	if err := newRecovery(l.clients, l.spec).restoreStore(ctx, p); err != nil {
		return nil, err
	}
	if l.stored != nil {
		return l.carryOutManaged(ctx)
	}
	if err := l.preparePurchase(ctx, p); err != nil {
		return nil, err
	}
	remotes := l.prepareMachines(ctx, p)
	defer func() {
		l.etcd.unlockMembers(ctx)
		for _, r := range remotes.ready {
			r.Close()
		}
	}()
	if i := slices.IndexFunc(remotes.errs, isDropletLimit); i >= 0 {
		return nil, remotes.errs[i] // it has cancelled the others
	}
	if err := l.prepareEtcd(ctx, remotes); err != nil {
		return nil, err
	}
	member, err := l.form(ctx, remotes)
	if err != nil {
		return nil, errors.Join(append(remotes.errs, err)...)
	}
	if err := l.claimPools(remotes.statuses[member.Name]); err != nil {
		return nil, err
	}
	if err := l.account.writeMarkers(ctx); err != nil {
		return nil, err
	}
	if err := l.restoreBackup(ctx, member); err != nil {
		return nil, err
	}
	if err := l.forgetLostNodes(ctx, member); err != nil {
		return nil, err
	}
	if err := l.storeFlags(ctx, member); err != nil {
		return nil, err
	}
	if err := l.joinAll(ctx, remotes, member); err != nil {
		return nil, err
	}
	if err := l.updateEndpoints(ctx, member); err != nil {
		return nil, err
	}
	if err := l.handOver(ctx, member); err != nil {
		return nil, err
	}
	l.etcd.unlockMembers(ctx)

	const place = "access"
	l.steps.Set(place, "creating a client certificate and a context for this machine")
	if err := l.local.keepAccess(ctx, member, l.rebuilds); err != nil {
		l.steps.Failed(place, err.Error())
		return nil, err
	}
	l.steps.Done(place, "context "+l.cluster)
	return l.finish(ctx, member)
}

// prepareAccount makes what droplets need to be created: key, tag and firewall.
func (l *launcher) prepareAccount(ctx context.Context, p *plan) error {
	const place = "account"
	l.steps.Set(place, "SSH key, tag and firewall")
	err := l.addLoginKey(ctx)
	if err == nil {
		err = l.repeat(ctx, func() error { return l.account.CreateTag(ctx, tagOf(l.cluster)) })
	}
	if err == nil {
		err = l.account.applyFirewall(ctx, l.spec, p)
	}
	if err == nil {
		err = l.account.deleteDroplets(ctx, "unused droplets", tagOf(l.cluster), p.twins)
	}
	if err != nil {
		l.steps.Failed(place, err.Error())
		return err
	}
	l.steps.Done(place, "SSH key, tag and firewall")
	return nil
}

// addLoginKey has the account know the key that logs in, if the cluster has one of its own.
func (l *launcher) addLoginKey(ctx context.Context) error {
	if len(l.folder.read().SSHKeys) > 0 {
		return nil
	}
	key, err := l.ssh.useOwnKey()
	if err != nil {
		return err
	}
	fingerprint := ssh.FingerprintLegacyMD5(key)
	l.template.SSHKeys = []string{fingerprint}
	keys, err := l.account.SSHKeys(ctx)
	if err != nil || keys[fingerprint] != "" {
		return err
	}
	name := firewallOf(l.cluster)
	if known := l.folder.read(); known.IsDiscovered { // the cluster's settings name another key
		name = cloudaccess.GrantedKeyName(known.UID, l.local.subject())
	}
	err = l.repeat(ctx, func() error {
		return l.account.AddSSHKey(ctx, name, provision.AuthorizedKey(key))
	})
	if cloud.IsRefused(err, http.StatusUnprocessableEntity) { // a lost answer was about this one
		err = nil
	}
	return err
}

// preparePurchase fetches all that new load balancers need from the existing ones, so that a failure costs nothing.
func (l *launcher) preparePurchase(ctx context.Context, p *plan) error {
	if len(p.create) == 0 {
		return nil
	}
	if err := l.fetchProgram(ctx); err != nil {
		return err
	}
	return l.repeat(ctx, func() (err error) {
		l.keys, err = l.listKeys(ctx)
		return err
	})
}

// remotes are the machines of a run.
type remotes struct {
	ready    []*provision.Remote // connected, in the order of names
	statuses map[string]*pb.GetStatusResponse
	errs     []error // of machines that are not ready, each with its name
}

// prepareMachines brings all machines to where `doproxy setup` can run, side by side.
func (l *launcher) prepareMachines(ctx context.Context, p *plan) *remotes {
	type job struct {
		name string
		id   int64
	}
	var jobs []job
	for _, d := range p.keep {
		jobs = append(jobs, job{d.Name, d.ID})
	}
	for _, name := range p.create {
		jobs = append(jobs, job{name, 0})
	}
	found := make([]*provision.Remote, len(jobs))
	statuses, errs := make([]*pb.GetStatusResponse, len(jobs)), make([]error, len(jobs))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var all sync.WaitGroup
	for i, j := range jobs {
		all.Go(func() {
			if found[i], statuses[i], errs[i] = l.prepareMachine(ctx, j.name, j.id); errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", j.name, errs[i])
				l.steps.Failed(j.name, explain(errors.Unwrap(errs[i])))
			}
			if isDropletLimit(errs[i]) {
				cancel()
			}
		})
	}
	all.Wait()
	out := &remotes{statuses: map[string]*pb.GetStatusResponse{}}
	for i, r := range found {
		if r != nil {
			out.ready, out.statuses[r.Name] = append(out.ready, r), statuses[i]
		}
		if errs[i] != nil {
			out.errs = append(out.errs, errs[i])
		}
	}
	return out
}

// prepareMachine creates a machine, unless it has an id, and connects to it. One that belongs to no cluster yet gets the program.
func (l *launcher) prepareMachine(ctx context.Context, name string, id int64) (*provision.Remote, *pb.GetStatusResponse, error) {
	if id == 0 {
		t := l.template
		t.SSHKeys = l.keys
		d, err := l.account.createMachine(ctx, name, t)
		if err != nil {
			return nil, nil, err
		}
		id = d.ID
	}
	if err := l.account.awaitActive(ctx, name, id); err != nil {
		return nil, nil, err
	}
	r, err := l.ssh.connectMachine(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	if s := statusOf(ctx, r); s != nil || l.folder.machine(name).MustRejoin {
		return r, s, nil
	}
	if r, err = l.install(ctx, r); err != nil {
		return nil, nil, err
	}
	l.steps.Set(name, "ready to be set up")
	return r, nil, nil
}

// install prepares a new machine for `doproxy setup`. It returns the connection to use, which is another one if an update needed a reboot.
func (l *launcher) install(ctx context.Context, r *provision.Remote) (*provision.Remote, error) {
	if err := l.fetchProgram(ctx); err != nil {
		r.Close()
		return nil, err
	}
	updates := provision.FullUpdates
	if !l.isNew { // the site may be down
		updates = provision.QuickUpdates
	}
	var rebooted time.Time
	for name := r.Name; ; {
		warning, err := r.Install(ctx, l.program, updates, l.progressOf(name))
		if err == nil {
			l.installed.Store(name, warning)
			return r, nil
		}
		r.Close()
		if errors.Is(err, provision.ErrRebooting) && rebooted.IsZero() {
			rebooted = time.Now()
		}
		if time.Since(rebooted) > l.reach { // until then, the shutdown may have caused the error
			return nil, err
		}
		l.steps.Set(name, "rebooting to complete its security updates")
		if err := sleep(ctx, 5*l.poll); err != nil {
			return nil, err
		}
		if r, err = l.ssh.connectMachine(ctx, name); err != nil {
			return nil, err
		}
	}
}

// warnOfUpdates names the new machines whose security updates failed.
func (l *launcher) warnOfUpdates() {
	for _, name := range l.machineNames() {
		if warning, isNew := l.installed.Load(name); isNew && warning != "" {
			l.console.Warnf("security updates were not installed on %s: %s", name, warning)
		}
	}
}

// form returns a machine that belongs to the cluster. If there is none, it has one begin the cluster: always the same, whatever
// interrupts, so that there are never two clusters.
func (l *launcher) form(ctx context.Context, all *remotes) (*provision.Remote, error) {
	known := l.folder.read()
	for _, r := range all.ready {
		if s := all.statuses[r.Name]; s != nil && (known.UID == "" || s.Uid == known.UID) && !l.folder.machine(r.Name).MustRejoin {
			if known.UID == "" && l.folder.machine(r.Name).IsReady {
				known.UID = s.Uid
			}
			if known.UID != "" {
				return r, l.folder.change(func(k *record) { k.UID = s.Uid })
			}
		}
	}
	if known.UID != "" && !known.IsRebuilding {
		if l.hasEtcd && !l.etcd.hasAgent {
			return l.resumeOnEtcd(ctx, all)
		}
		return nil, refused("no reachable load balancer belongs to the cluster "+known.UID,
			silentFix, allLostFix)
	}
	if len(all.ready) == 0 {
		return nil, errors.New("no machine is ready to initialize the cluster")
	}
	founder := all.ready[0]
	if known.Founder != "" {
		i := slices.IndexFunc(all.ready, func(r *provision.Remote) bool { return r.Name == known.Founder })
		if i < 0 && l.folder.machine(known.Founder).Droplet != 0 {
			return nil, fmt.Errorf("%s is unreachable and may already have initialized the cluster", known.Founder)
		}
		founder = all.ready[max(i, 0)]
	}
	if err := l.folder.change(func(k *record) { k.Founder = founder.Name }); err != nil {
		return nil, err
	}
	if l.reserves && !known.ReservedIP.IsValid() {
		if err := l.account.reserveIP(ctx, l.folder.machine(founder.Name).Droplet); err != nil {
			return nil, err
		}
	}
	if err := l.account.writeMarkers(ctx); err != nil {
		return nil, err
	}
	if err := l.found(ctx, founder); err != nil {
		l.steps.Failed(founder.Name, explain(err))
		return nil, fmt.Errorf("%s: %w", founder.Name, err)
	}
	if l.adopts {
		if err := l.rebuild(ctx, founder, known.UID); err != nil {
			return nil, err
		}
	}
	s := statusOf(ctx, founder)
	if s == nil || l.adopts && s.Uid != known.UID {
		return nil, fmt.Errorf("%s is set up but does not report its cluster", founder.Name)
	}
	all.statuses[founder.Name] = s
	return founder, l.folder.change(func(k *record) { k.UID = s.Uid })
}

// joinAll has the other machines join the cluster, side by side.
func (l *launcher) joinAll(ctx context.Context, all *remotes, member *provision.Remote) error {
	errs := make([]error, len(all.ready))
	var joining sync.WaitGroup
	for i, r := range all.ready {
		if m := l.folder.machine(r.Name); r == member || all.statuses[r.Name] != nil && m.IsReady && !m.MustRejoin {
			l.steps.Done(r.Name, "serves")
			continue
		}
		joining.Go(func() {
			if err := l.join(ctx, r, member); err != nil {
				l.steps.Failed(r.Name, explain(err))
				errs[i] = fmt.Errorf("%s: %w", r.Name, err)
				return
			}
			l.steps.Done(r.Name, "joined")
		})
	}
	joining.Wait()
	return errors.Join(slices.Concat(all.errs, errs)...)
}

// outcome is what a launch has come to, in the form of -o json.
type outcome struct {
	Name    string        `json:"name"`
	UID     string        `json:"uid"`
	URL     string        `json:"url"`
	Context string        `json:"context"`
	Nodes   []nodeOutcome `json:"nodes"`
	Folder  string        `json:"folder"`
	// Unrecovered are the pools that need their current files to serve.
	Unrecovered []string `json:"unrecovered_pools,omitempty"`
	// Failing are the pools for which the command exits with 4.
	Failing []string `json:"failing_pools,omitempty"`
	// Open are the imported droplets that are still open to the script's load balancer.
	Open []string `json:"open_droplets,omitempty"`
	// Sites have the pools' URLs, while URL is the cluster's address. Records are for the operator to create.
	Sites   []view.Site   `json:"sites,omitempty"`
	Records []view.Record `json:"dns_records,omitempty"`

	ordersCertificates bool
	siteWarnings       []string
}

type nodeOutcome struct {
	Name    string `json:"name"`
	Droplet int64  `json:"id"`
	Address string `json:"address"`
}

// finish waits until the cluster serves.
func (l *launcher) finish(ctx context.Context, member *provision.Remote) (*outcome, error) {
	known := l.folder.read()
	l.wait = waiter{invocation: l.invocation, member: member, isNew: l.isNew, isManaged: l.stored != nil, imports: len(l.imports) > 0}
	out := &outcome{Name: l.cluster, UID: known.UID, Context: l.cluster, Folder: l.folder.path}
	for _, name := range l.machineNames() {
		m := known.Machines[name]
		out.Nodes = append(out.Nodes, nodeOutcome{name, m.Droplet, m.Address})
	}
	address := known.Machines[member.Name].Address
	reserved := l.reservedAddress(statusOf(ctx, member))
	if reserved.IsValid() {
		address = reserved.String()
	}
	out.URL = "http://" + address + "/"
	if strings.Contains(address, ":") {
		out.URL = "http://[" + address + "]/"
	}
	if err := l.correctPools(ctx, member, l.correction); err != nil {
		return out, err
	}
	if err := l.importDroplets(ctx, member); err != nil {
		return out, err
	}
	if err := l.applyProject(ctx, member); err != nil {
		return out, err
	}
	if err := l.storeLoginKey(ctx, member); err != nil {
		return out, err
	}
	if known.IsManaged {
		if err := l.account.publishHostKeys(ctx); err != nil {
			return out, err
		}
	}
	if l.rebuilds { // its pools serve only after a restore
		if err := l.folder.change(func(r *record) { r.IsRebuilding = false }); err != nil {
			return out, err
		}
		if err := l.awaitBackup(ctx, member); err != nil {
			return out, err
		}
	} else if err := l.wait.awaitPools(ctx); err != nil {
		return out, err
	}
	if err := l.wait.awaitFirewalls(ctx); err != nil {
		return out, err
	}
	if err := l.wait.awaitReady(ctx); err != nil {
		return out, err
	}
	if err := l.wait.awaitVotes(ctx); err != nil {
		return out, err
	}
	l.steps.Set("address", "waiting for a response from "+out.URL)
	if err := l.awaitAnswer(ctx, out.URL); err != nil {
		l.steps.Failed("address", err.Error())
		return out, fmt.Errorf("%s is not responding: %w", out.URL, err)
	}
	l.steps.Done("address", out.URL)
	if err := l.wait.awaitVerdicts(ctx); err != nil {
		return out, err
	}
	if err := l.addOpenDroplets(ctx, member, out); err != nil {
		return out, err
	}
	current, err := l.wait.status(ctx)
	if err != nil {
		return out, err
	}
	out.addSites(current, reserved)
	checker := sitecheck.Checker{Dial: l.ssh.dial, Address: net.JoinHostPort(address, "80"), Status: current}
	out.siteWarnings = slices.Concat(l.wait.unverified, checker.Warnings(ctx, current.GetPools()))
	return out, l.wait.endFirstLaunch()
}

// explain writes an error on one line.
func explain(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }
