package launch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// checkNotExisting rejects a launch that would begin a cluster although the account has one of this name, which the folder at path does
// not know.
func checkNotExisting(name, path string, r *record, s *observed) error {
	if r.UID != "" {
		return nil
	}
	const otherName = "for a second cluster, choose another --name"
	var unknown []string
	for _, d := range s.tagged {
		if m := r.Machines[d.Name]; provision.IsMachine(name, d.Name) && (m == nil || m.FirstKey == "" && m.HostKey == "") {
			unknown = append(unknown, d.Name)
		}
	}
	if len(unknown) > 0 {
		slices.Sort(unknown)
		return refused(fmt.Sprintf("the cluster %s already exists (%s), and this machine does not have its keys; nothing was changed",
			name, strings.Join(unknown, ", ")),
			"copy its directory from the machine that launched it to "+path,
			"if the directory is lost, see `doproxy help docs/disaster-recovery.md#the-cluster-directory-is-lost`", otherName)
	}
	if r.Founder != "" { // the droplets of its pools may be this launch's own
		return nil
	}
	uids := []string{s.markedUID(name)}
	if uids[0] == "" && r.Region == "" && s.firewall(name) != nil {
		uids = s.unmarkedUIDs()
	}
	for _, uid := range uids {
		if n := s.countPooled(uid); n > 0 {
			return refused(fmt.Sprintf("the cluster %s already exists: it has no load balancers, and %s with the tag %s; nothing was changed",
				name, counted(n, "droplet"), cloud.ClusterTag(uid)), allLostFix, otherName)
		}
	}
	return nil
}

// checkPlan finds out before anything is made what DigitalOcean would refuse.
func (pl *planner) checkPlan(ctx context.Context, q *request, p *plan, s *observed) error {
	for _, address := range pl.shared.Settings.Ingress.ReservedIPs {
		i := slices.IndexFunc(s.reserved, func(ip cloud.ReservedIP) bool { return ip.Address == address })
		if i < 0 {
			return refused(fmt.Sprintf("ingress.reserved_ips lists %s, but the account has no such reserved IP", address),
				"remove it from the file: launch reserves an IP automatically")
		}
		if region := s.reserved[i].Region; region != pl.template.Region {
			return refused(fmt.Sprintf("the reserved IP %s is in %s, but the load balancers are in %s", address, region, pl.template.Region),
				"choose --region "+region)
		}
	}
	known, t := pl.folder.read(), &pl.template
	isRecorded := t.Size == known.Size && t.Image == known.Image && t.VPC == known.VPC && slices.Equal(t.SSHKeys, known.SSHKeys)
	if len(p.create) == 0 && isRecorded { // new values are checked now, because later load balancers get them
		return nil
	}
	if q.image == "" {
		if err := pl.replaceWithdrawnImage(ctx); err != nil {
			return err
		}
	}
	if err := pl.checkMachineTemplate(ctx); err != nil || len(p.create) == 0 {
		return err
	}
	pooled := 0
	if pl.isNew && known.Founder == "" {
		pooled = pl.wantedDroplets()
		if err := pl.checkPoolTemplates(ctx); err != nil {
			return err
		}
		pl.warnOfUnreachablePools(ctx)
	}
	return pl.checkLimits(ctx, p, s, pooled)
}

// replaceWithdrawnImage switches to another image if DigitalOcean no longer offers the recorded one.
func (pl *planner) replaceWithdrawnImage(ctx context.Context) error {
	t := &pl.template
	image, err := provision.AvailableImage(ctx, pl.account, *t)
	if image != t.Image {
		pl.console.Noticef("DigitalOcean no longer offers %s: new load balancers get %s", t.Image, image)
		t.Image = image
	}
	return err
}

func (pl *planner) checkMachineTemplate(ctx context.Context) error {
	if err := provision.CheckImage(pl.template.Image); err != nil {
		return refused("--image: " + err.Error())
	}
	faults, err := pl.account.CheckTemplate(ctx, pl.template)
	if len(faults) == 0 {
		return err
	}
	var errs []error
	for _, fault := range faults {
		flag := strings.ReplaceAll(strings.TrimPrefix(fault.Field, "template."), "ssh_keys", "ssh-key")
		errs = append(errs, fmt.Errorf("--%s: %s", flag, fault.Message))
	}
	return &cli.Failure{Op: op, Err: errors.Join(errs...), Exit: cli.ExitRefused}
}

// checkPoolTemplates rejects a pool whose first droplets can never be created. A fault that may pass, or that another variant can make
// up for, is a warning.
func (pl *planner) checkPoolTemplates(ctx context.Context) error {
	var errs []error
	var checked []*inventory.Pool
	for i := range pl.shared.Pools {
		pool := &pl.shared.Pools[i]
		spec, err := pl.checkContainer(ctx, pool.PoolSpec)
		if err != nil {
			errs = append(errs, fmt.Errorf("pool %s: %w", pool.Name, err))
			continue
		}
		checked = append(checked, spec)
		if pool.Members != nil {
			continue
		}
		faults, err := pl.account.CheckTemplate(ctx, spec.Template)
		if len(faults) == 0 && err != nil {
			return err
		}
		for _, fault := range faults {
			err := fmt.Errorf("pool %s: %s: %s", pool.Name, fault.Field, fault.Message)
			if fault.Temporary || pool.Desired == 0 || strings.HasPrefix(fault.Field, "template.variants") {
				pl.console.Warnf("%v", err)
			} else {
				errs = append(errs, err)
			}
		}
	}
	if len(errs) > 0 {
		return &cli.Failure{Op: op, Err: errors.Join(errs...), Exit: cli.ExitRefused}
	}
	return pl.checkRisks(checked)
}

// checkIdentity rejects a launch that would take another cluster's resources for its own.
func checkIdentity(name, directory string, known *record, s *observed) error {
	if s.hasNamesake(name, known) {
		return notInAccount(name, directory)
	}
	return checkNotExisting(name, directory, known, s)
}
