package launch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// What a user can do about a cluster that launch cannot repair. None of it releases the site's address.
const (
	allLostFix = "to restore the cluster with its droplets and its address, use --backup FILE: " +
		"see `doproxy help docs/disaster-recovery.md#all-load-balancers-are-lost`"
	silentFix = "power on those that are off, run `systemctl start doproxy` where the agent is down, and check that --admin-from admits " +
		"this machine"
	noLeaderFix = "see `doproxy help docs/troubleshooting.md#the-store-has-no-leader`"
)

// recovery finds out whether the store has lost its quorum, and restores it.
type recovery struct {
	clients
	isManaged, hasBackup, hasEtcd bool
}

func newRecovery(c clients, w *spec) *recovery {
	return &recovery{c, w.stored != nil, w.backup != nil, w.hasEtcd}
}

// survey is what the existing load balancers say about the store.
type survey struct {
	hasLeader bool
	// members respond as members of the cluster. silent may be members, and are unreachable or have no running agent.
	members, silent []string
	nodes           []string // all that the cluster knows
	// unlisted are the droplets of nodes with a load balancer's name that lack the cluster's tag, or are deleted.
	unlisted []int64
	// off are powered off, and unfinished are replacements that have not joined the store.
	off, unfinished []cloud.Droplet
}

// surveyStore asks one load balancer after the other until one knows a leader.
func (rec *recovery) surveyStore(ctx context.Context, machines []cloud.Droplet) *survey {
	found, uid := &survey{}, rec.folder.read().UID
	for _, d := range machines {
		m := rec.folder.machine(d.Name)
		switch {
		case isOff(d):
			found.off = append(found.off, d)
			continue
		case m.FirstKey != "" && !m.IsReady: // it was never set up
			continue
		case m.Address == "" && rec.isManaged:
			found.unfinished = append(found.unfinished, d)
			continue
		case m.Address == "":
			found.silent = append(found.silent, d.Name)
			continue
		}
		r, err := provision.Connect(ctx, rec.ssh.dial, d.Name, m.Address, rec.ssh.login, m.HostKey)
		if err != nil {
			found.silent = append(found.silent, d.Name)
			continue
		}
		switch s := statusOf(ctx, r); {
		case s != nil && s.Uid == uid:
			found.members = append(found.members, d.Name)
			found.hasLeader = !m.MustRejoin && hasLeader(ctx, r)
			for _, node := range s.Nodes {
				name, id := strings.TrimPrefix(node.Name, "nodes/"), node.GetDropletId()
				found.nodes = append(found.nodes, name)
				if id != 0 && provision.IsMachine(rec.cluster, name) && !slices.Contains(ids(machines), id) {
					found.unlisted = append(found.unlisted, id)
				}
			}
		case rec.isManaged && isUnconfigured(ctx, r):
			found.unfinished = append(found.unfinished, d)
		case m.IsReady && !m.MustRejoin:
			found.silent = append(found.silent, d.Name)
		}
		r.Close()
		if found.hasLeader {
			break
		}
	}
	slices.Sort(found.nodes)
	found.nodes = slices.Compact(found.nodes)
	return found
}

// isUnconfigured reports whether `doproxy setup` has never run on a machine.
func isUnconfigured(ctx context.Context, r *provision.Remote) bool {
	_, err := r.Run(ctx, "test ! -e /etc/doproxy/doproxy.yml", nil, nil)
	return err == nil
}

// hasLeader reports whether a member's store has a leader. In Raft, that is the one that lists the members.
func hasLeader(ctx context.Context, r *provision.Remote) bool {
	store, _ := call(ctx, r, (*client.Client).GetStore, &pb.GetStoreRequest{}) // no response is no known leader
	return store.GetMembership() != nil || store.GetEtcd().GetQuorum()
}

// lost returns the cluster's nodes that are no members any more.
func (s *survey) lost() []string {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(node string) bool { return slices.Contains(s.members, node) })
}

// mayElect reports whether the members that respond can be a majority of the voters.
func (s *survey) mayElect() bool {
	return len(s.members) > 0 && 2*len(s.lost()) < min(len(s.nodes), maxVoters)
}

// checkStore finds out whether the existing cluster can take new members. If it has lost its quorum for good, it plans the recovery. That
// is safe only if every missing member is one of launch's whose droplet is deleted or off: members that are merely cut off would form a
// second store. With mayDefer, a cluster that is entirely unreachable is checked again after the firewall has changed.
func (rec *recovery) checkStore(ctx context.Context, p *plan, mayDefer bool) error {
	known := rec.folder.read()
	if p.rebuilds = known.IsRebuilding; p.rebuilds { // an earlier run was interrupted
		return nil
	}
	if rec.hasEtcd && rec.isManaged { // only an etcd with a quorum is left to the leader
		return nil
	}
	if rec.hasEtcd {
		return rec.checkEtcd(ctx, p, mayDefer)
	}
	missing := missingMembers(&known, p.keep)
	s := rec.surveyStore(ctx, p.keep)
	hasLosses := len(missing)+len(s.unlisted) > 0 || slices.ContainsFunc(p.keep, isOff)
	if s.hasLeader && hasLosses && sleep(ctx, 2*rec.poll) == nil { // a leader steps down only a moment after it has lost its quorum
		s = rec.surveyStore(ctx, p.keep)
	}
	for deadline := time.Now().Add(rec.settle / 4); !s.hasLeader && s.mayElect() && time.Now().Before(deadline) && rec.pause(ctx) == nil; {
		s = rec.surveyStore(ctx, p.keep)
	}
	if !s.hasLeader {
		if err := rec.account.checkDeleted(ctx, slices.Concat(missing, s.unlisted)); err != nil {
			return err
		}
	}
	for _, d := range s.unfinished {
		if slices.Contains(s.nodes, d.Name) { // it has joined after all
			s.silent = append(s.silent, d.Name)
		}
	}
	switch isUnreachable := len(s.members) == 0 && len(s.silent) > 0; {
	case s.hasLeader || ctx.Err() != nil:
		return ctx.Err()
	case isUnreachable && (mayDefer || len(p.create) == 0): // they may be rebooting, which the launch waits for
		p.isStoreUnchecked = mayDefer
		return nil
	case len(s.silent) > 0:
		return refused(fmt.Sprintf("no leader of the store was found, and there is no response from %s; nothing was created",
			strings.Join(s.silent, ", ")), silentFix,
			"if one is permanently lost, power off or delete its droplet, and run this command again")
	case len(s.members) == 0 && len(s.off) > 0 && !rec.hasBackup:
		return refused("no load balancer is running, and the only copies of the store are on "+strings.Join(names(s.off), ", ")+
			"; nothing was changed", "power them on, or add --backup FILE to delete them and restore that backup")
	case len(s.members) == 0:
		p.rebuilds, p.lost = true, slices.Concat(s.off, s.unfinished)
		return nil
	case s.mayElect():
		return refused("the store has no leader, although most load balancers respond; nothing was created", noLeaderFix)
	}
	if others := slices.DeleteFunc(s.lost(), func(node string) bool { return provision.IsMachine(rec.cluster, node) }); len(others) > 0 {
		return refused(fmt.Sprintf("the store has no leader, and launch cannot tell whether %s still run; nothing was created",
			strings.Join(others, ", ")), noLeaderFix,
			"if they are permanently lost, run on "+s.members[0]+": `systemctl stop doproxy`, `doproxy cluster recover --yes`, "+
				"`systemctl start doproxy`; then run this command again")
	}
	p.recoverFrom, p.lost = s.members, s.off
	return nil
}

// restoreStore carries out the recovery that the plan has, if any.
func (rec *recovery) restoreStore(ctx context.Context, p *plan) error {
	if p.isStoreUnchecked {
		if err := rec.recheckStore(ctx, p, "the load balancers are reachable now"); err != nil {
			return err
		}
	}
	if p.etcd.Action == etcdrepair.Start {
		if err := rec.startEtcd(ctx, p); err != nil {
			return err
		}
		if err := rec.recheckStore(ctx, p, "starting etcd's members has not restored its quorum"); err != nil {
			return err
		}
	}
	if p.rebuilds && !rec.folder.read().IsRebuilding {
		if err := rec.account.deleteLost(ctx, p.lost); err != nil {
			return err
		}
		return rec.folder.change(func(r *record) { r.IsRebuilding, r.Founder = true, "" })
	}
	if len(p.recoverFrom) == 0 {
		return nil
	}
	const place = "recovery"
	rec.steps.Set(place, "finding the latest copy of the store")
	name, err := rec.recoverQuorum(ctx, p)
	if err != nil {
		rec.steps.Failed(place, explain(err))
		return fmt.Errorf("recovering the store: %w", err)
	}
	rec.steps.Done(place, "the store continues from "+name)
	return nil
}

// recoverQuorum returns the name of the load balancer from which the store continues.
func (rec *recovery) recoverQuorum(ctx context.Context, p *plan) (string, error) {
	if rec.hasEtcd {
		return rec.recoverEtcd(ctx, p)
	}
	return rec.recoverStore(ctx, p.recoverFrom, p.lost)
}

// recheckStore checks the store after a change, and before anything is bought. A recovery needs a plan that shows it.
func (rec *recovery) recheckStore(ctx context.Context, p *plan, outcome string) error {
	if err := rec.checkStore(ctx, p, false); err != nil {
		return err
	}
	if len(p.recoverFrom) > 0 || p.rebuilds {
		return refused(outcome + ", and the store needs a recovery, which the plan did not show")
	}
	return nil
}

// whileStopped runs a command while the agent is stopped, and starts the agent again even if the connection ends. HAProxy keeps serving.
func whileStopped(command string) string {
	return "trap '' HUP PIPE; systemctl stop doproxy || exit; " + command + "; code=$?; systemctl start doproxy || exit; exit $code"
}

// recoverStore makes the survivor with the latest log the only member of the store, and returns its name. The others join again later.
func (rec *recovery) recoverStore(ctx context.Context, survivors []string, lost []cloud.Droplet) (string, error) {
	var (
		best *provision.Remote
		log  cli.Recovery
	)
	for _, name := range survivors {
		r, err := rec.ssh.connectMachine(ctx, name)
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		defer r.Close()
		var has cli.Recovery
		out, err := r.Run(ctx, whileStopped("doproxy cluster recover -o json"), nil, nil)
		if err == nil {
			err = json.Unmarshal([]byte(out), &has)
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		if best == nil || cmp.Or(cmp.Compare(has.Term, log.Term), cmp.Compare(has.Index, log.Index)) > 0 {
			best, log = r, has
		}
	}
	if log.Index == 0 {
		return "", refused("no running load balancer has a copy of the store; nothing was deleted", silentFix,
			"otherwise, see `doproxy help docs/disaster-recovery.md#the-store-is-lost`")
	}
	if err := rec.account.deleteLost(ctx, lost); err != nil {
		return "", err
	}
	if err := rec.folder.change(func(k *record) {
		for _, name := range survivors {
			k.Machines[name].MustRejoin = name != best.Name
		}
	}); err != nil {
		return "", err
	}
	if _, err := best.Run(ctx, whileStopped("doproxy cluster recover --yes"), nil, nil); err != nil {
		return "", fmt.Errorf("%s: %w", best.Name, err)
	}
	for deadline := time.Now().Add(answerTime); !hasLeader(ctx, best); {
		if time.Now().After(deadline) {
			return "", errors.New(best.Name + " did not become leader of the recovered store: see `journalctl -u doproxy` on that node")
		}
		if err := rec.pause(ctx); err != nil {
			return "", err
		}
	}
	return best.Name, nil
}
