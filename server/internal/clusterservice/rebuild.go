package clusterservice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// uidPattern allows the characters of a DigitalOcean tag, except the colon separator.
var uidPattern = regexp.MustCompile(`^[a-zA-Z0-9_-]{1,64}$`)

// Rebuild implements pb.ClusterServiceServer. It reads the store directly, because a mirror of the lost cluster does not follow the
// new store.
func (s *Service) Rebuild(ctx context.Context, req *pb.RebuildRequest) (*pb.RebuildResponse, error) {
	uid := req.GetUid()
	known := s.Store.Mirror.State()
	if uid == "" {
		fix := "is missing: specify the uid of the lost cluster; its droplets are tagged doproxy:{uid} at DigitalOcean"
		if known.Meta != nil {
			fix += "; this node last belonged to " + known.Meta.UID
		}
		return nil, api.Invalid("uid", uid, fix)
	}
	if !uidPattern.MatchString(uid) {
		return nil, api.Invalid("uid", uid, "must be a cluster uid: the part after doproxy: in its droplets' tag at DigitalOcean")
	}
	unknown := known.Meta == nil || known.Meta.UID != uid
	var tagged map[string]int // droplets of an unknown cluster, by pool
	if unknown {
		var err error
		if tagged, err = s.lostDroplets(ctx, uid); err != nil {
			return nil, err
		}
	}
	for try := range txn.MaxTries {
		if try > 1 {
			if err := timing.Sleep(ctx, 10*time.Millisecond); err != nil {
				return nil, err
			}
		}
		var listing inventory.Listing
		err := s.Store.Call(ctx, func(ctx context.Context) (err error) {
			listing, err = s.Store.Backend.List(ctx, s.Store.Keys.Prefix())
			return err
		})
		if err != nil {
			return nil, err
		}
		r := rebuilder{s: s, now: timing.StampNow(), stored: map[string]inventory.KV{}, tagged: tagged}
		resp, err := r.plan(ctx, listing, known, uid)
		if err != nil {
			return nil, err
		}
		resp.Etag = api.MessageETag(resp)
		switch {
		case req.GetEtag() != "" && req.GetEtag() != resp.Etag:
			return nil, apierror.PlanChanged(resp.Etag)
		case req.GetValidateOnly():
			return resp, nil
		}
		rev, err := r.commit(ctx)
		if err == nil {
			s.Store.RecordEvent(ctx, inventory.Event{Type: condition.ClusterRebuilt, Node: s.Store.Node,
				Message: fmt.Sprintf("rebuilding the inventory of cluster %s with %d pools and adopting its droplets from the cloud, by request", uid,
					len(resp.Pools))})
			s.Store.AwaitVisible(ctx, rev)
			resp.Operation = s.awaitAdoption(ctx, resp)
			return resp, nil
		} else if !errors.Is(err, inventory.ErrConflict) {
			return nil, apierror.CommitFailed(err, "")
		}
	}
	return nil, fmt.Errorf("rebuilding: %w", inventory.ErrConflict)
}

// rebuilder writes an inventory into a store that has lost it.
type rebuilder struct {
	s      *Service
	now    time.Time
	stored map[string]inventory.KV
	tagged map[string]int  // droplets by pool, of a cluster that this node does not know
	hashes *inventory.Meta // has the new hash key

	txn    inventory.Txn     // all but the meta record
	guards []inventory.Guard // on unchanged pools, which the leader writes when it adds droplets
	meta   inventory.Op
}

func (r *rebuilder) plan(ctx context.Context, listing inventory.Listing, known *inventory.State, uid string) (*pb.RebuildResponse, error) {
	keys := r.s.Store.Keys
	var pools []string
	droplets := 0
	for _, kv := range listing.KVs {
		r.stored[kv.Key] = kv
		switch kind, names := inventory.ParseKey(kv.Key); kind {
		case inventory.PoolKind:
			pools = append(pools, names[0])
		case inventory.DropletKind:
			droplets++
		}
	}
	if _, hasMeta := r.stored[keys.Meta()]; droplets > 0 && !hasMeta && r.tagged == nil {
		return r.onlyMeta(known, droplets), nil
	}
	if droplets > 0 {
		return nil, storeNotEmpty(fmt.Sprintf("the records of %d droplets", droplets))
	}
	meta := inventory.NewMeta(uid, r.now)
	meta.Rebuilt = r.now
	if known.Meta != nil && known.Meta.HashKey != "" { // hashes in backups stay valid
		meta.HashKey = known.Meta.HashKey
	}
	meta.AwaitsRestore = r.tagged != nil
	r.hashes = &meta
	if kv, ok := r.stored[keys.Meta()]; ok {
		present, err := inventory.Decode[inventory.Meta](keys, kv)
		switch {
		case err != nil:
			return nil, apierror.Unreadable(kv.Key, errors.Unwrap(err).Error())
		case present.Schema > inventory.Schema:
			return nil, apierror.Unreadable(kv.Key, fmt.Sprintf("it has schema %d and this doproxy supports %d", present.Schema, inventory.Schema))
		case present.UID == uid && len(pools) > 0:
			return nil, storeNotEmpty("cluster " + uid + " already, with the pools " + phrase.List(pools))
		case present.UID == uid:
			meta.Created, meta.Former = present.Created, present.Former
		default:
			if err := r.s.checkReplaceable(ctx, present.UID, uid); err != nil {
				return nil, err
			}
			meta.Former = append(slices.Clone(present.Former), present.UID)
		}
	}
	resp := &pb.RebuildResponse{UnknownUid: r.tagged != nil}
	if resp.UnknownUid {
		if before := known.Meta; before != nil && !slices.Contains(meta.Former, before.UID) {
			if err := r.s.checkReplaceable(ctx, before.UID, uid); err != nil {
				return nil, err
			}
			meta.Former = append(meta.Former, before.UID)
		}
		for _, n := range r.tagged {
			resp.Droplets += int32(n)
		}
		resp.Pools = r.sizeForAdoption(pools)
	} else {
		meta.Created = known.Meta.Created
		resp.Droplets = int32(known.Droplets.Len())
		resp.Pools = r.restoreKnown(known)
		for _, name := range pools {
			if key := keys.Pool(name); known.Pools.Get(name) == nil {
				r.guards = append(r.guards, inventory.Guard{Key: key, Mod: r.stored[key].Mod})
			}
		}
	}
	value, err := json.Marshal(meta)
	if err != nil {
		return nil, fmt.Errorf("encoding the meta record: %w", err)
	}
	r.meta = inventory.Op{Key: keys.Meta(), Value: value}
	return resp, nil
}

// onlyMeta writes the remembered meta record into a store that has lost nothing else, as after `doproxy store delete meta`.
func (r *rebuilder) onlyMeta(known *inventory.State, droplets int) *pb.RebuildResponse {
	r.meta = inventory.Overwrite(r.s.Store.Keys, known.Meta, 0)
	resp := &pb.RebuildResponse{Droplets: int32(droplets)}
	for _, p := range known.SortedPools() {
		resp.Pools = append(resp.Pools, api.PoolSummary(known.Meta, p, nil, api.PoolETag(known.Meta, p)))
	}
	return resp
}

// sizeForAdoption sets each stored pool's desired size to the number of droplets that it will adopt. The leader creates the other
// pools from tags.
func (r *rebuilder) sizeForAdoption(pools []string) []*pb.Pool {
	keys := r.s.Store.Keys
	var out []*pb.Pool
	for _, name := range pools {
		key := keys.Pool(name)
		p, err := inventory.Decode[inventory.Pool](keys, r.stored[key])
		if err != nil { // it stays quarantined
			r.guards = append(r.guards, inventory.Guard{Key: key, Mod: r.stored[key].Mod})
			continue
		}
		p.Desired = r.tagged[name]
		p.Remove, p.Import, p.ScaleInAllowance = nil, nil, 0
		r.txn.Add(inventory.Put(keys, p))
		out = append(out, api.PoolToProto(r.hashes, p, nil, false))
	}
	return out
}

// restoreKnown writes back the pools, settings and members that the node remembers. It drops pending removals and imports, whose names
// and IDs may now mean other droplets.
func (r *rebuilder) restoreKnown(known *inventory.State) []*pb.Pool {
	keys := r.s.Store.Keys
	var out []*pb.Pool
	for _, p := range known.SortedPools() {
		next := *p
		next.Mod = r.stored[keys.Pool(p.Name)].Mod
		next.Remove, next.ScaleInAllowance = nil, 0
		next.Import, next.ImportUntagged, next.ImportProtected = nil, nil, nil
		for _, d := range known.PoolDroplets(p.Name) {
			if n, ok := inventory.Ordinal(p.HostnamePrefix, d.Name); ok {
				next.NextOrdinal = max(next.NextOrdinal, n+1)
			}
			next.ImportProtected = edit.WithProtection(next.ImportProtected, d)
		}
		r.txn.Add(inventory.Put(keys, &next))
		if key := keys.Ordinal(p.HostnamePrefix); r.stored[key].Mod == 0 {
			r.txn.Add(inventory.Guard{Key: key}, edit.Ordinals{Pool: p.Name, Next: next.NextOrdinal}.Op(key))
		}
		out = append(out, api.PoolSummary(known.Meta, &next, nil, api.PoolETag(known.Meta, &next)))
	}
	for u := range known.Upstreams.Values() {
		op := inventory.Overwrite(keys, u, 0)
		r.txn.Add(inventory.Guard{Key: op.Key, Mod: r.stored[op.Key].Mod}, op)
	}
	r.deleteRollouts(known.Pools)
	if known.Settings.Mod != 0 {
		next := *known.Settings
		next.Mod = r.stored[keys.Settings()].Mod
		r.txn.Add(inventory.Put(keys, &next))
	}
	for _, name := range slices.Sorted(known.Members.Keys()) {
		if r.stored[keys.Member(name)].Mod == 0 { // otherwise the node has registered again
			next := *known.Members.Get(name)
			next.Mod = 0
			r.txn.Add(inventory.Put(keys, &next))
		}
	}
	r.putCredentials(known)
	r.expectDroplets(known)
	return out
}

// expectDroplets leaves the next leader a report with the droplets that the node remembers. It then looks up those that a list omits,
// instead of replacing them.
func (r *rebuilder) expectDroplets(known *inventory.State) {
	report := &inventory.Report{Node: r.s.Store.Node}
	for _, d := range known.SortedDroplets() {
		if d.ID != 0 && d.Phase != inventory.Deleting && len(report.Unrecorded) < inventory.MaxUnrecorded {
			report.Unrecorded = append(report.Unrecorded, inventory.UnrecordedDroplet{Name: d.Name, Pool: d.Pool, ID: d.ID, Size: d.Size})
		}
	}
	slices.SortFunc(report.Unrecorded, func(a, b inventory.UnrecordedDroplet) int { return strings.Compare(a.Name, b.Name) })
	if op := inventory.Overwrite(r.s.Store.Keys, report, 0); r.stored[op.Key].Mod == 0 && len(report.Unrecorded) > 0 {
		r.txn.Add(inventory.Guard{Key: op.Key}, op)
	}
}

// putCredentials writes back the tokens, client certificates, API CA and ACME account that the node remembers, unless the store has others
// at their keys. The leader replaces the last two if this store cannot unseal them. Nodes write site certificates back.
func (r *rebuilder) putCredentials(known *inventory.State) {
	put := func(record inventory.Record) {
		if op := inventory.Overwrite(r.s.Store.Keys, record, 0); r.stored[op.Key].Mod == 0 {
			r.txn.Add(inventory.Guard{Key: op.Key}, op)
		}
	}
	for token := range known.Tokens.Values() {
		put(token)
	}
	for certificate := range known.Certificates.Values() {
		put(certificate)
	}
	for key := range known.RecoveryKeys.Values() { // the leader seals it again
		put(key)
	}
	if known.ACMEAccount != nil {
		put(known.ACMEAccount)
	}
	if known.Authority != nil {
		put(known.Authority)
	}
}

// deleteRollouts deletes the rollouts, generations and staged backends of other pools that have the names of remembered ones.
func (r *rebuilder) deleteRollouts(remembered inventory.Pools) {
	for key, kv := range lists.ByKey(r.stored) {
		kind, names := inventory.ParseKey(key)
		isOfRollout := kind == inventory.RolloutKind || kind == inventory.GenerationKind || kind == inventory.StagedBackendKind
		if isOfRollout && remembered.Get(names[0]) != nil {
			r.txn.Add(inventory.Guard{Key: key, Mod: kv.Mod}, inventory.Op{Key: key, Delete: true})
		}
	}
}

// commit writes the meta record last, so that no node acts on a partial inventory. Every transaction guards on the previous meta
// record.
func (r *rebuilder) commit(ctx context.Context) (inventory.Revision, error) {
	meta := inventory.Guard{Key: r.meta.Key, Mod: r.stored[r.meta.Key].Mod}
	room := inventory.MaxOps - 1
	ops, guards := r.txn.Ops, r.txn.Guards
	for len(ops) > room || len(guards)+len(r.guards) > room && len(ops) > 0 {
		n := min(room, len(ops))
		if _, err := r.s.Store.Commit(ctx, inventory.Txn{Ops: ops[:n], Guards: append([]inventory.Guard{meta}, guards[:n]...)}); err != nil {
			return 0, err
		}
		ops, guards = ops[n:], guards[n:]
	}
	last := inventory.Txn{
		Ops:    append([]inventory.Op{r.meta}, ops...),
		Guards: append([]inventory.Guard{meta}, guards...),
	}
	last.Guards = append(last.Guards, r.guards[:min(len(r.guards), inventory.MaxOps-len(last.Guards))]...)
	return r.s.Store.Commit(ctx, last)
}
