package launch

import (
	"context"
	"path/filepath"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// unfinishedLaunch is on record from the start of a cluster's first launch, until a run succeeds or recovers the cluster.
type unfinishedLaunch struct {
	// File is the absolute path of FILE, or "" if there was none.
	File string `json:"file,omitempty"`
	// Pools has the fingerprint of each pool as launch last wrote it, or servedMark. It is nil until the cluster exists.
	Pools map[string]string `json:"pools"`
}

// servedMark replaces the fingerprint of a pool that launch has seen serve.
const servedMark = "served"

// trackFirstLaunch updates the record for a plan that was accepted.
func (pl *planner) trackFirstLaunch(r *record, p *plan) {
	switch {
	case p.isRecovery():
		r.Unfinished = nil
	case pl.isNew:
		r.Unfinished = &unfinishedLaunch{File: absolutePath(pl.file)}
	case r.Unfinished != nil && pl.file != "":
		r.Unfinished.File = absolutePath(pl.file)
	}
}

func (p *plan) isRecovery() bool { return p.rebuilds || len(p.recoverFrom) > 0 || len(p.lost) > 0 }

func absolutePath(file string) string {
	path, err := filepath.Abs(file)
	if file == "" || err != nil {
		return file
	}
	return path
}

// claimPools records the pools that a first launch has created. It precedes the context, with which other commands could change them.
func (in *invocation) claimPools(s *pb.GetStatusResponse) error {
	if first := in.folder.read().Unfinished; first == nil || first.Pools != nil {
		return nil
	}
	pools := map[string]string{}
	for _, p := range s.GetPools() {
		pools[poolID(p)] = fingerprint(p)
	}
	return in.folder.change(func(r *record) { r.Unfinished.Pools = pools })
}

// markPool replaces what is recorded of a pool, if an unfinished launch has created it.
func (in *invocation) markPool(p *pb.Pool, mark string) error {
	first := in.folder.read().Unfinished
	if first == nil {
		return nil
	}
	if known, isOwn := first.Pools[poolID(p)]; !isOwn || known == mark {
		return nil
	}
	return in.folder.change(func(r *record) { r.Unfinished.Pools[poolID(p)] = mark })
}

// markServing records which pools serve, except those that must also pass their checks. s may be nil.
func (in *invocation) markServing(s *pb.GetStatusResponse) error {
	for _, p := range s.GetPools() {
		if p.GetServing() == 0 || hasChecks(p) {
			continue
		}
		if err := in.markPool(p, servedMark); err != nil {
			return err
		}
	}
	return nil
}

// fingerprint changes when a command changes a pool. Unlike the etag, it omits what the leader changes: the release of a linked pool, and
// the size of an autoscaled one.
func fingerprint(p *pb.Pool) string {
	spec := api.SpecFromProto(p)
	settings := api.SpecToProto(spec)
	settings.Template = p.GetTemplate() // with the hashes of its secrets
	if spec.Template.Source() != "" {
		settings = api.SpecToProto(release.Inherit(spec, &inventory.Container{}))
	}
	if !spec.Autoscaling.ChangesSize() {
		settings.Desired = p.Desired
	}
	settings.CreateTime = p.GetCreateTime()
	return api.MessageETag(settings)
}

// whyKept returns why launch may not change a pool, or "" if it may. p is nil if the cluster lacks the pool.
func (u *unfinishedLaunch) whyKept(ctx context.Context, member dialer, name string, p *pb.Pool) (string, error) {
	const hasServed = "it has already served"
	known, isOwn := u.Pools[name]
	if u.Pools == nil && p != nil { // the last run ended before claimPools
		known = fingerprint(p)
		isOwn = true
	}
	isUnproven, err := hasUnprovenChecks(ctx, member, p)
	switch {
	case err != nil:
		return "", err
	case !isOwn:
		return "this launch did not create it", nil
	case p == nil:
		return "another command has deleted it", nil
	case known == servedMark, p.GetServing() > 0 && !isUnproven:
		return hasServed, nil
	case known != fingerprint(p), p.GetPause() != nil:
		return "another command has changed it", nil
	case isUnproven:
		return "", nil
	}

	// It may have served between two runs.
	filter := &pb.EventFilter{Pool: p.GetName(), Types: []string{string(condition.DropletServing)}}
	list, err := call(ctx, member, (*client.Client).ListEvents, &pb.ListEventsRequest{Filter: filter, PageSize: 1})
	if err != nil || len(list.GetEvents()) == 0 {
		return "", err
	}
	return hasServed, nil
}
