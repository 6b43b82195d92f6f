package launch

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const rebuiltFix = "if the droplet was rebuilt, delete it and run this command again: launch replaces it and keeps the site's address"

// probe is the result of one SSH connection to a load balancer that was set up earlier.
type probe struct {
	name            string
	err             error
	hasOtherProgram bool                  // than --program
	status          *pb.GetStatusResponse // nil if its agent does not respond
	authorized      []string              // the fingerprints of root's keys; read only if there is no status
}

// probeMachines connects concurrently to the load balancers that should be running.
func (pl *planner) probeMachines(ctx context.Context, q *request, p *plan) (all []*probe) {
	var probing sync.WaitGroup
	for _, d := range p.keep {
		m := pl.folder.machine(d.Name)
		if !m.IsReady || d.Status != "active" {
			continue
		}
		result := &probe{name: d.Name}
		all = append(all, result)
		probing.Go(func() {
			r, err := provision.Connect(ctx, pl.ssh.dial, d.Name, m.Address, pl.ssh.login, m.HostKey)
			if result.err = err; err != nil {
				return
			}
			defer r.Close()
			result.status = statusOf(ctx, r)
			if result.status == nil {
				result.authorized, _ = r.ReadAuthorizedKeys(ctx) // another survivor or the record may have them
			}
			if q.program != "" {
				isSame, err := r.HasProgram(ctx, pl.program)
				result.hasOtherProgram = err == nil && !isSame
			}
		})
	}
	probing.Wait()
	return all
}

// checkRunning warns of flags that existing load balancers ignore, and rejects a launch that could never log in to them.
func (pl *planner) checkRunning(ctx context.Context, q *request, p *plan, s *observed) error {
	pl.warnOfCreateOnlyFlags(q, p)
	if err := pl.checkOwnMachines(p); err != nil {
		return err
	}

	probes := pl.probeMachines(ctx, q, p)
	pl.probes = probes
	var rebuilt, timedOut, denied, outdated []string
	for _, result := range probes {
		switch {
		case provision.IsHostKeyError(result.err):
			rebuilt = append(rebuilt, result.name)
		case os.IsTimeout(result.err):
			timedOut = append(timedOut, result.name)
		case provision.IsLoginDenied(result.err):
			denied = append(denied, result.name)
		case result.hasOtherProgram:
			outdated = append(outdated, result.name)
		}
	}
	if len(outdated) > 0 {
		pl.console.Warnf("--program applies only to new load balancers: launch does not upgrade %s. To upgrade, install the new package on each",
			strings.Join(outdated, ", "))
	}
	admins := sshSources(s.firewall(q.name))
	switch {
	case ctx.Err() != nil || len(probes) == 0:
		return ctx.Err()
	case len(denied) == len(probes):
		return pl.explainDenial(ctx, denied, "nothing was changed")
	case p.firewall != nil && q.adminFrom != nil: // nothing may prevent the change that restores access
	case len(denied) > 0 && pl.hasEtcd:
		return pl.explainDenial(ctx, denied, "nothing was changed")
	case len(rebuilt) > 0:
		return refused("the SSH host key of "+strings.Join(rebuilt, ", ")+" has changed; nothing was changed", rebuiltFix)
	case len(timedOut) == len(probes) && len(admins) > 0 && !slices.Contains(admins, anywhere[0]):
		return refused(fmt.Sprintf("SSH connections to all load balancers time out, and the firewall %s admits only %s; nothing was changed",
			firewallOf(q.name), strings.Join(admins, ", ")), pl.newAddressFix())
	}
	return nil
}

// sshSources returns the networks that a firewall, which may be nil, admits to SSH.
func sshSources(f *cloudaccess.Firewall) (networks []string) {
	if f == nil {
		return nil
	}
	for _, rule := range f.Rules {
		if allows(rule, sshPort) {
			networks = append(networks, rule.From...)
		}
	}
	return networks
}

// warnOfCreateOnlyFlags names each flag that requests something other than what the existing load balancers have.
func (pl *planner) warnOfCreateOnlyFlags(q *request, p *plan) {
	known := pl.folder.read()
	ignoring := map[string][]string{}
	for _, d := range p.keep {
		for flag, differs := range map[string]bool{
			"--size":    !pl.isReplacedByLeader() && q.size != "" && q.size != d.Size,
			"--image":   !pl.isReplacedByLeader() && q.image != "" && q.image != d.Image,
			"--vpc":     q.vpc != "" && q.vpc != known.VPC,
			"--ssh-key": !slices.Equal(q.sshKeys, known.SSHKeys),
		} {
			if differs {
				ignoring[flag] = append(ignoring[flag], d.Name)
			}
		}
	}
	for _, flag := range slices.Sorted(maps.Keys(ignoring)) {
		fix := "To replace them, one at a time: run `doproxy leave` on it, delete its droplet, and run launch again"
		if pl.stored != nil {
			fix = "To replace one, delete its droplet"
		}
		if pl.hasEtcd && pl.stored == nil {
			fix = "To replace them, one at a time: drain it, delete its droplet, and run launch again. " +
				"See `doproxy help docs/etcd.md#replace-a-load-balancer`"
		}
		if len(p.keep) == 1 { // its droplet has the only copy of the store
			fix = "To replace it, add two more first, with --nodes 3"
		}
		if flag == "--vpc" {
			fix = "Load balancers in different VPCs reach each other only if the VPCs are peered"
		}
		pl.console.Warnf("%s applies only to new load balancers: launch does not change %s. %s", flag, strings.Join(ignoring[flag], ", "), fix)
	}
}
