package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
)

// lose deletes every record of the store, and waits until the first node knows.
func (c *cluster) lose() {
	c.t.Helper()
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Meta(), Delete: true}}}) // first: what goes with it is no news
	for {
		var txn inventory.Txn
		for _, kv := range must(c.store.List(context.Background(), keys.Prefix())).KVs {
			if len(txn.Ops) < inventory.MaxOps {
				txn.Ops = append(txn.Ops, inventory.Op{Key: kv.Key, Delete: true})
			}
		}
		if len(txn.Ops) == 0 {
			break
		}
		c.commit(txn)
	}
	wake, cancel := c.nodes[0].mirror.Subscribe()
	defer cancel()
	for !errors.Is(c.nodes[0].mirror.State().Err, inventory.ErrWiped) {
		<-wake
	}
}

func (c *cluster) meta() inventory.Meta {
	var m inventory.Meta
	if err := json.Unmarshal([]byte(c.contents()[keys.Meta()]), &m); err != nil {
		c.t.Fatalf("meta: %v", err)
	}
	return m
}

func TestRebuild(t *testing.T) {
	for name, fresh := range map[string]bool{"empty store": false, "another cluster began in it": true} {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			c := newCluster(t, 1)
			old := c.meta()
			c.apply(webPool())
			c.serving(2)
			must(c.nodes[0].cluster.UpdateSettings(ctx, &pb.UpdateSettingsRequest{Settings: someSettings()}))
			p := c.pool("web")
			p.Remove, p.Import, p.ScaleInAllowance, p.NextOrdinal = []string{"web-0"}, []int64{7}, 2, 1
			c.write(func(txn *inventory.Txn) {
				txn.Add(inventory.Put(keys, p))
				for i := range 200 { // more than one transaction takes
					txn.Add(inventory.Put(keys, &inventory.Member{Name: fmt.Sprintf("m%d", i), Reason: "kept"}))
					if len(txn.Ops) == inventory.MaxOps {
						c.commit(inventory.Txn{Ops: txn.Ops})
						txn.Ops = nil
					}
				}
			})
			client := c.nodes[0].cluster
			_, err := client.Rebuild(ctx, &pb.RebuildRequest{Uid: old.UID})
			wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreNotEmpty)

			c.lose()
			_, err = client.Rebuild(ctx, &pb.RebuildRequest{})
			if code, _, fields := problemOf(err); code != codes.InvalidArgument || fields[0] != "uid" || !strings.Contains(err.Error(), old.UID) {
				t.Errorf("without uid: %v", err)
			}
			if fresh { // with a pool of its own, and one of the same name
				must(inventory.EnsureMeta(ctx, c.store, keys))
				for _, name := range []string{"web", "own"} {
					_, op := inventory.Put(keys, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name}, Desired: 1})
					_, rollout := inventory.Put(keys, &inventory.Rollout{Pool: name, Generation: 2})
					c.commit(inventory.Txn{Ops: []inventory.Op{op, rollout}})
				}
			}
			before := c.contents()
			dry := must(client.Rebuild(ctx, &pb.RebuildRequest{Uid: old.UID, ValidateOnly: true}))
			if !maps.Equal(before, c.contents()) {
				t.Error("validate_only changed the store")
			}
			_, err = client.Rebuild(ctx, &pb.RebuildRequest{Uid: old.UID, Etag: "of another node"})
			wantProblem(t, err, codes.Aborted, api.ReasonPlanChanged)
			done := must(client.Rebuild(ctx, &pb.RebuildRequest{Uid: old.UID, Etag: dry.Etag}))
			if len(done.Pools) != 1 || done.Pools[0].GetDesired() != 2 || done.Droplets != 2 || done.UnknownUid || len(dry.Pools) != 1 {
				t.Errorf("rebuilt %v", done)
			}
			m := c.meta()
			if m.UID != old.UID || !m.Created.Equal(old.Created) || time.Since(m.Rebuilt) > time.Minute || m.Schema != inventory.Schema {
				t.Errorf("meta is %+v", m)
			}
			if p := c.pool("web"); p.Desired != 2 || p.Remove != nil || p.Import != nil || p.ScaleInAllowance != 0 || p.NextOrdinal != 2 {
				t.Errorf("the pool is %+v", p)
			}
			got := c.contents()
			if !strings.Contains(got[keys.Settings()], "203.0.113.7") || !strings.Contains(got[keys.Member("m199")], "kept") || got[keys.Ordinal("web")] == "" {
				t.Error("settings, members or ordinals are missing")
			}
			if got[keys.Rollout("web")] != "" || fresh && got[keys.Rollout("own")] == "" {
				t.Error("the rollout of another pool counts, or one that went on does not")
			}
			if _, own := got[keys.Pool("own")]; own != fresh {
				t.Errorf("the other pool is there: %v", own)
			}
			// The node that remembered follows the store again.
			wake, cancel := c.nodes[0].mirror.Subscribe()
			defer cancel()
			for c.nodes[0].mirror.State().Err != nil {
				<-wake
			}
			waitEvent(t, c.nodes[0], "cluster.rebuilt")
			_, err = client.Rebuild(ctx, &pb.RebuildRequest{Uid: old.UID})
			wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreNotEmpty)
		})
	}
}

// A node that never knew the cluster takes its uid if it has droplets, has its pools
// want these, and follows it.
func TestRebuildWhatIsNotRemembered(t *testing.T) {
	ctx := t.Context()
	c := newCluster(t, 2)
	const lost = "0123456789ab"
	begun := c.meta().UID
	c.write(func(txn *inventory.Txn) {
		old := inventory.Meta{UID: begun, Schema: inventory.Schema, Mod: c.nodes[0].mirror.State().Meta.Mod}
		txn.Add(inventory.Put(keys, &old))
	})
	c.apply(webPool())
	client := c.nodes[0].cluster
	before := c.contents()
	_, err := client.Rebuild(ctx, &pb.RebuildRequest{Uid: lost})
	wantProblem(t, err, codes.NotFound, api.ReasonClusterNotFound)
	c.account[lost] = map[string]int{"web": 3, "gone": 2}
	c.account[begun] = map[string]int{"web": 1}
	_, err = client.Rebuild(ctx, &pb.RebuildRequest{Uid: lost})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreNotEmpty)
	if !maps.Equal(before, c.contents()) {
		t.Error("what was refused changed the store")
	}

	delete(c.account, begun)
	done := must(client.Rebuild(ctx, &pb.RebuildRequest{Uid: lost}))
	if !done.UnknownUid || len(done.Pools) != 1 || done.Droplets != 5 || c.meta().UID != lost || c.meta().Rebuilt.IsZero() {
		t.Errorf("rebuilt %v, meta %+v", done, c.meta())
	}
	if m := c.meta(); !m.HasRoles || !m.ModernCiphers || !m.AbortsOnClose {
		t.Errorf("got the meta record %+v, want one in which the previous release finds the safe defaults", m)
	}
	for _, n := range c.nodes {
		wake, cancel := n.mirror.Subscribe()
		for st := n.mirror.State(); st.Err != nil || st.Meta.UID != lost; st = n.mirror.State() {
			<-wake
		}
		cancel()
	}
	if p := c.pool("web"); p.Desired != 3 || p.Template.Region != webPool().Template.Region {
		t.Errorf("the pool is %+v", p)
	}
	_, err = client.Rebuild(ctx, &pb.RebuildRequest{Uid: lost})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreNotEmpty)
	_, err = client.Rebuild(ctx, &pb.RebuildRequest{Uid: "a:b"})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Meta(), Value: []byte(`{"uid":"x","schema":99}`)}}})
	_, err = client.Rebuild(ctx, &pb.RebuildRequest{Uid: lost})
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonRecordUnreadable)
}

// TestRebuildKeepsCredentials: tokens, client certificates, the API CA and the ACME account that the node remembers are written back.
func TestRebuildKeepsCredentials(t *testing.T) {
	c, s := newSecured(t, server.Options{})
	uid := c.meta().UID
	s.issue(t, "alice", pb.Role_ROLE_VIEWER)
	must(s.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{Name: "tokens/ci", Role: pb.Role_ROLE_VIEWER}}))
	c.write(func(txn *inventory.Txn) {
		txn.Add(inventory.Put(keys, &inventory.ACMEAccount{Secret: []byte{1}, Key: []byte{2}, Thumbprint: "ab12"}))
	})
	before := c.contents()
	c.lose()
	must(c.nodes[0].cluster.Rebuild(t.Context(), &pb.RebuildRequest{Uid: uid}))
	after, found := c.contents(), 0
	for key, value := range before {
		name := strings.TrimPrefix(key, keys.Prefix())
		if name == "acme" || name == "authority" || name == "tokens/ci" || strings.HasPrefix(name, "certificates/") {
			if found++; after[key] != value {
				t.Errorf("%s is %q, want %q", name, after[key], value)
			}
		}
	}
	if found != 4 {
		t.Errorf("the store had %d of 4 records", found)
	}
}

// TestRebuildOnlyMeta: if only the meta record was deleted, a rebuild writes that again and leaves the rest.
func TestRebuildOnlyMeta(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.serving(2)
	before := c.contents()
	uid := c.meta().UID
	c.commit(inventory.Txn{Ops: []inventory.Op{{Key: keys.Meta(), Delete: true}}})
	_, err := c.nodes[0].cluster.Rebuild(t.Context(), &pb.RebuildRequest{Uid: "0123456789ab"})
	if err == nil {
		t.Error("the droplets were given to another cluster")
	}
	done := must(c.nodes[0].cluster.Rebuild(t.Context(), &pb.RebuildRequest{Uid: uid}))
	if done.Droplets != 2 || len(done.Pools) != 1 {
		t.Errorf("rebuilt %v", done)
	}
	for _, key := range []string{keys.Meta(), keys.Pool("web"), keys.Droplet("web", "web-0")} {
		if got := c.contents()[key]; got != before[key] {
			t.Errorf("%s is %s, want %s", key, got, before[key])
		}
	}
}
