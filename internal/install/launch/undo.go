package launch

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// undoer is `launch --undo`.
type undoer struct{ clients }

// undo lists what launch has made, asks, and removes exactly that.
func (u *undoer) undo(ctx context.Context, q *request) error {
	r, member, err := u.findRemains(ctx, q.deletesPools)
	if member != nil {
		defer member.Close()
	}
	if err != nil {
		return failure(err)
	}
	if !u.console.IsJSON() {
		u.showRemains(r)
	}
	isNothing := r.isEmpty() && !u.folder.isKnown()
	if q.isDryRun || isNothing {
		return u.endUndo(r, false)
	}
	if !q.isAgreed {
		if err := u.console.Agree(op+" --undo", "Remove these resources?", "preview with --dry-run, then add --yes"); err != nil {
			return err
		}
	}
	if err := r.recheckProtection(ctx, member); err != nil {
		return failure(err)
	}
	if err := u.carryOut(ctx, r, member); err != nil {
		return err
	}
	return u.endUndo(r, true)
}

// carryOut pauses the cluster and removes it. If DigitalOcean rejects the first delete, the cluster continues as before.
func (u *undoer) carryOut(ctx context.Context, r *remains, member *provision.Remote) error {
	before := u.folder.read()
	if err := u.recordPlan(r); err != nil {
		return failure(err)
	}
	u.steps = u.console.Steps("Removing " + u.cluster)
	defer u.steps.Close()

	isOwnPause := u.pauseCluster(ctx, member)
	mayBePaused := member != nil
	err := u.deleteMachines(ctx, r, member)
	if err == nil {
		mayBePaused = false
		err = u.removeRest(ctx, r)
	} else if isUntouched(err) && member != nil {
		err = errors.Join(err, u.folder.change(func(k *record) { k.IsUndone, k.Kept = before.IsUndone, before.Kept }))
		if isOwnPause {
			mayBePaused = !u.resumeCluster(ctx, member)
		}
	}
	if err == nil {
		return nil
	}

	f := failure(err)
	f.Op = op + " --undo"
	f.Fix = append(f.Fix, "run the same command again to resume")
	if mayBePaused {
		f.Fix = append(f.Fix, "or, to keep the cluster, end its pause so that it heals again: `doproxy --context "+u.cluster+" resume`")
	}
	return f
}

// recordPlan saves what a later run cannot ask the deleted load balancers for.
func (u *undoer) recordPlan(r *remains) error {
	if !u.folder.isKnown() {
		return nil
	}
	return u.folder.change(func(k *record) {
		k.UID, k.Tags = r.uid, r.tags
		k.Records = r.records
		if !r.isUnclear {
			k.IsUndone, k.Kept = true, lists.Set(k.Kept, ids(r.staying))
		}
	})
}

// pauseCluster keeps the leader from creating droplets. It reports whether this call is known to have begun the pause.
func (u *undoer) pauseCluster(ctx context.Context, member *provision.Remote) (isOwn bool) {
	if member == nil {
		return false
	}
	u.steps.Set("cluster", "pausing")
	before := statusOf(ctx, member)
	if _, err := call(ctx, member, (*client.Client).Pause, &pb.PauseRequest{Reason: "doproxy cluster delete"}, client.Changing); err != nil {
		u.steps.Failed("cluster", "not paused: "+explain(err))
		return false
	}
	u.steps.Done("cluster", "paused")
	return before != nil && before.GetPause() == nil
}

func (u *undoer) resumeCluster(ctx context.Context, member *provision.Remote) (isResumed bool) {
	if _, err := call(ctx, member, (*client.Client).Resume, &pb.ResumeRequest{}, client.Changing); err != nil {
		u.steps.Failed("cluster", "not resumed: "+explain(err))
		return false
	}
	u.steps.Done("cluster", "resumed, because nothing was deleted")
	return true
}

// deleteMachines deletes the planned load balancers. They go first, so that none of them creates droplets again.
func (u *undoer) deleteMachines(ctx context.Context, r *remains, member *provision.Remote) error {
	if member != nil {
		paused := statusOf(ctx, member)
		r.wasChanging = isChanging(paused)
		r.addRecords(paused) // the leader may have created one since the plan
		if err := u.recordPlan(r); err != nil {
			return err
		}
	}
	if r.isUnclear { // so that a later run finds the droplets that stay
		if err := u.repeat(ctx, func() error { return u.account.CreateTag(ctx, uidMarker(u.cluster, r.uid)) }); err != nil {
			return err
		}
	}
	return u.account.deleteDroplets(ctx, "load balancers", tagOf(u.cluster), r.machines)
}

// removeRest removes what is left after the planned load balancers.
func (u *undoer) removeRest(ctx context.Context, r *remains) error {
	if err := u.deleteRecords(ctx, r); err != nil {
		return err
	}
	if err := u.deleteLateMachines(ctx, r); err != nil {
		return err
	}
	if err := u.finishDroplets(ctx, r); err != nil {
		return err
	}
	if err := u.keepMovedAddresses(ctx, r); err != nil {
		return err
	}
	for _, part := range u.partsOf(ctx, r) {
		u.steps.Set(part.place, "removing "+part.what)
		if err := u.remove(ctx, part.remove, part.isListed); err != nil {
			u.steps.Failed(part.place, explain(err))
			return err
		}
		u.steps.Done(part.place, "removed")
	}
	if _, isOwn, err := u.local.ownContext(ctx); err == nil && isOwn {
		if _, err := cli.Call(ctx, u.local.cli, "context", "remove", u.cluster); err != nil {
			return err
		}
	}
	return u.folder.remove()
}

// finishDroplets deletes the pools' droplets unless all of them stay, and records that no droplet is left to delete.
func (u *undoer) finishDroplets(ctx context.Context, r *remains) error {
	if r.isUnclear {
		return nil
	}
	if err := u.deletePooled(ctx, r); err != nil || !u.folder.isKnown() {
		return err
	}
	return u.folder.change(func(k *record) { k.IsEmptied = true })
}

// deleteLateMachines deletes the load balancers that the leader has created since the undo was planned, and finds their tags.
func (u *undoer) deleteLateMachines(ctx context.Context, r *remains) error {
	const place = "load balancers"
	if r.wasChanging {
		u.steps.Set(place, "waiting for a replacement that may not be listed yet")
		if err := sleep(ctx, u.settle); err != nil {
			return err
		}
		u.steps.Done(place, "deleted")
	}
	s, err := u.account.look(ctx)
	if err != nil {
		return err
	}
	prefix := provision.HostKeyTag(u.cluster, "")
	for _, key := range s.tagsAfter(prefix) {
		if !slices.Contains(r.tags, prefix+key) {
			r.tags = append(r.tags, prefix+key)
		}
	}
	late := slices.DeleteFunc(s.tagged, func(d cloud.Droplet) bool { return !provision.IsMachine(u.cluster, d.Name) })
	return u.account.deleteDroplets(ctx, place, tagOf(u.cluster), late)
}

// isChanging reports whether the leader is adding or removing a load balancer.
func isChanging(s *pb.GetStatusResponse) bool {
	return slices.ContainsFunc(s.GetConditions(), func(c *pb.Condition) bool { return c.GetType() == string(condition.LoadBalancerChanging) })
}

// part is a resource other than a droplet that an undo removes.
type part struct {
	place, what string
	remove      func() error
	isListed    func() (bool, error)
}

// partsOf returns the parts in the order of their removal. Tags come last, since a later run finds the rest by them.
func (u *undoer) partsOf(ctx context.Context, r *remains) (parts []part) {
	for _, address := range r.addresses {
		release := func() error { return u.account.releaseIP(ctx, address) }
		isListed := func() (bool, error) { return u.account.hasIP(ctx, address) }
		parts = append(parts, part{"reserved IP", address.String(), release, isListed})
	}
	for _, f := range r.firewalls() {
		parts = append(parts, part{"firewall", f.Name, func() error { return u.account.DeleteFirewall(ctx, f.ID) }, func() (bool, error) {
			all, err := u.account.Firewalls(ctx)
			return slices.ContainsFunc(all, func(other cloudaccess.Firewall) bool { return other.ID == f.ID }), err
		}})
	}
	for _, key := range r.fingerprints {
		parts = append(parts, part{"SSH key", key, func() error { return u.account.DeleteSSHKey(ctx, key) }, func() (bool, error) {
			all, err := u.account.SSHKeys(ctx)
			return all[key] != "", err
		}})
	}
	for _, tag := range r.tags {
		parts = append(parts, part{"tag", tag, func() error { return u.account.DeleteTag(ctx, tag) }, func() (bool, error) {
			all, err := u.account.Tags(ctx)
			_, exists := all[tag]
			return exists, err
		}})
	}
	return parts
}

// deletePooled deletes the droplets of the pools, including those that their tag counts but that are not listed yet.
func (u *undoer) deletePooled(ctx context.Context, r *remains) error {
	tag, next := cloud.ClusterTag(r.uid), r.pooled
	for deadline := time.Now().Add(u.settle); ; {
		if err := u.account.deleteDroplets(ctx, "pools", tag, next); err != nil || r.uid == "" {
			return err
		}
		tags, err := u.account.Tags(ctx)
		if err == nil {
			next, err = reread(ctx, u.invocation, func(ctx context.Context) ([]cloud.Droplet, error) { return u.account.Tagged(ctx, tag) })
		}
		if err != nil {
			return err
		}
		next = slices.DeleteFunc(next, func(d cloud.Droplet) bool { return slices.Contains(ids(r.staying), d.ID) })
		if r.pooled = append(r.pooled, next...); len(next) > 0 {
			continue
		}
		if unlisted := tags[tag] - len(r.staying); unlisted <= 0 || time.Now().After(deadline) {
			if unlisted > 0 {
				r.others = append(r.others, counted(unlisted, "resource")+" with the tag "+tag+", which DigitalOcean counts but does not list")
			}
			u.steps.Done("pools", counted(len(r.pooled), "droplet")+" deleted")
			firewalls, err := u.account.Firewalls(ctx)
			r.addUnused(u.cluster, &observed{tags: tags, firewalls: firewalls})
			return err
		}
		u.steps.Set("pools", "waiting for droplets that are not listed yet")
		if err := sleep(ctx, 5*u.poll); err != nil {
			return err
		}
	}
}

// showRemains lists what is to be removed, and what stays.
func (u *undoer) showRemains(r *remains) {
	if r.isEmpty() {
		if !r.isUnclear && len(r.others) == 0 {
			u.console.Printf("The account has no resources that launch created for %s.\n", u.cluster)
		}
		return
	}
	var rows [][]string
	list := func(what string, droplets []cloud.Droplet) {
		for _, d := range droplets {
			rows = append(rows, []string{what, d.Name, strconv.FormatInt(d.ID, 10)})
		}
	}
	list("load balancer", r.machines)
	list("pool droplet", r.pooled)
	for _, address := range r.addresses {
		rows = append(rows, []string{"reserved IP", address.String()})
	}
	for _, record := range r.records {
		rows = append(rows, []string{"DNS record", record.FQDN, record.Address.String()})
	}
	for _, f := range r.firewalls() {
		rows = append(rows, []string{"firewall", f.Name})
	}
	for _, fingerprint := range r.fingerprints {
		rows = append(rows, []string{"SSH key", fingerprint})
	}
	for _, tag := range r.tags {
		if prefix := provision.HostKeyTag(u.cluster, ""); strings.HasPrefix(tag, prefix) {
			tag = prefix + "…" // the key is wider than a terminal
		}
		rows = append(rows, []string{"tag", tag})
	}
	u.console.Printf("To be removed:\n")
	u.console.Table(nil, rows)
	u.console.Printf("and this machine's context, keys and certificate for %s.\n", u.cluster)
	if len(r.staying) > 0 {
		u.console.Noticef("these droplets will stay, and are still billed: %s", strings.Join(names(r.staying), ", "))
	}
	for _, address := range r.addresses {
		u.console.Warnf("%s is released permanently: DNS names that resolve to it stop working, and another customer may get it", address)
	}
}

// endUndo says what stays.
func (u *undoer) endUndo(r *remains, isDone bool) error {
	if u.console.IsJSON() {
		return u.console.JSON(map[string]any{
			"dry_run": !isDone, "name": u.cluster, "load_balancers": names(r.machines), "pool_droplets": names(r.pooled),
			"staying_droplets": names(r.staying), "staying_others": append([]string{}, r.others...),
		})
	}
	switch {
	case r.isUnclear:
		u.console.Warnf("cannot check with the cluster which droplets are protected, so these are kept and still billed: %s. To delete "+
			"them too, run the same command with --delete-pools", strings.Join(names(r.staying), ", "))
	case len(r.staying) > 0:
		u.console.Noticef("these droplets are kept because they are protected or older than the cluster: %s", strings.Join(names(r.staying),
			", "))
	}
	if len(r.keptRecords) > 0 {
		u.console.Warnf("these DNS records are kept, so delete them unless their addresses are still yours: %s",
			strings.Join(r.keptRecords, ", "))
	}
	for _, other := range r.others {
		u.console.Warnf("not removed: %s", other)
	}
	switch isPartial := r.isUnclear || len(r.others) > 0; {
	case isDone && isPartial:
		u.console.Printf("%s is partly removed: the warnings list what remains.\n", u.cluster)
	case isDone:
		u.console.Printf("%s is removed.\n", u.cluster)
	case isPartial || !r.isEmpty():
		u.console.Printf("Nothing was changed.\n")
	}
	return nil
}
