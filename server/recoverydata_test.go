package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestRecoveryData: a backup brings tokens and protection back once, after all nodes were lost. It never undoes a revocation.
func TestRecoveryData(t *testing.T) {
	const tokens = 150 // more than one transaction holds
	c := newCluster(t, 1)
	ctx, n := t.Context(), c.nodes[0]
	c.apply(webPool())
	protected := droplet(0, inventory.Serving)
	protected.Protected = true
	c.put(protected)
	each := func(change func(*inventory.Txn, *inventory.Token)) {
		for i := range tokens {
			c.write(func(txn *inventory.Txn) {
				change(txn, &inventory.Token{Name: fmt.Sprint("ci-", i), Hash: fmt.Sprintf("%064d", i), Role: inventory.RoleViewer})
			})
		}
	}
	revoke := func(txn *inventory.Txn, token *inventory.Token) {
		txn.Ops = append(txn.Ops, inventory.Op{Key: inventory.Overwrite(keys, token, 0).Key, Delete: true})
	}
	each(func(txn *inventory.Txn, token *inventory.Token) { txn.Add(inventory.Put(keys, token)) })
	req, hashKey := new(pb.RestoreRecoveryDataRequest), c.meta().HashKey
	for export := must(n.cluster.Export(ctx, &pb.ExportRequest{Secrets: true, RecoveryData: true})); req.Secret == ""; {
		req.Secret = must(export.Recv()).GetRecoveryData()
	}
	restore := func(why string, want int) {
		t.Helper()
		res := must(n.cluster.RestoreRecoveryData(ctx, req))
		if have := n.mirror.State().Tokens.Len(); have != want || len(res.GetTokens()) != want {
			t.Errorf("%s: %d tokens, want %d; the response names %d", why, have, want, len(res.GetTokens()))
		}
	}
	each(revoke)
	restore("a running cluster", 0)

	c.write(func(txn *inventory.Txn) {
		meta := *n.mirror.State().Meta
		meta.AwaitsRestore = true
		txn.Add(inventory.Put(keys, &meta))
	})
	restore("a backup from after the rebuild", 0)

	req.Secret = strings.Replace(req.Secret, `"modern_ciphers":true`, `"modern_ciphers":false`, 1) // as in an old cluster's backup
	req.Secret = strings.Replace(req.Secret, `"aborts_on_close":true,`, "", 1)
	c.write(func(txn *inventory.Txn) {
		meta, adopted := *n.mirror.State().Meta, *n.mirror.State().Droplets.Get(protected.Name)
		meta.ModernCiphers = true
		meta.AbortsOnClose = true
		meta.Rebuilt, meta.HashKey, adopted.Protected = time.Now().UTC(), inventory.NewHashKey(), false
		txn.Add(inventory.Put(keys, &meta))
		txn.Add(inventory.Put(keys, &adopted))
	})
	restore("a rebuilt cluster", tokens)
	if st := n.mirror.State(); !st.Droplets.Get(protected.Name).Protected || hashKey != "" && st.Meta.HashKey != hashKey {
		t.Errorf("the droplet is %+v, and the cluster %+v", st.Droplets.Get(protected.Name), st.Meta)
	}
	if !n.mirror.State().Meta.ModernCiphers {
		t.Error("got modern_ciphers false from the backup, want true")
	}
	if !n.mirror.State().Meta.AbortsOnClose {
		t.Error("got aborts_on_close false from the backup, want true")
	}
	each(revoke)
	restore("a second restore", 0)

	for _, req.Secret = range []string{"", "{", `{"tokens": [null]}`, `{"tokens": [{"name": "../meta"}]}`, `{"authorities": ["AA=="]}`} {
		_, err := n.cluster.RestoreRecoveryData(ctx, req)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
}

func TestBackupWithoutSecretsKeepsDropletsOpen(t *testing.T) {
	c := newCluster(t, 1)
	ctx, n := t.Context(), c.nodes[0]
	c.apply(webPool())
	imported := droplet(0, inventory.Serving)
	c.put(imported)
	setOpen := func(ids ...int64) {
		c.write(func(txn *inventory.Txn) {
			st := n.mirror.State()
			pool, d := *st.Pools.Get(imported.Pool), *st.Droplets.Get(imported.Name)
			pool.OpenDroplets, d.Protected = ids, len(ids) > 0
			txn.Add(inventory.Put(keys, &pool))
			txn.Add(inventory.Put(keys, &d))
		})
	}
	setOpen(imported.ID)
	req := new(pb.RestoreRecoveryDataRequest)
	for export := must(n.cluster.Export(ctx, &pb.ExportRequest{RecoveryData: true})); req.Secret == ""; {
		req.Secret = must(export.Recv()).GetRecoveryData()
	}
	if key := c.meta().HashKey; key != "" && strings.Contains(req.Secret, key) {
		t.Errorf("got %s, want no hash key", req.Secret)
	}

	setOpen()
	c.write(func(txn *inventory.Txn) {
		meta := *n.mirror.State().Meta
		meta.AwaitsRestore, meta.Rebuilt = true, time.Now().UTC()
		txn.Add(inventory.Put(keys, &meta))
	})
	must(n.cluster.RestoreRecoveryData(ctx, req))

	st := n.mirror.State()
	if d := st.Droplets.Get(imported.Name); !st.IsOpen(d) || !d.Protected {
		t.Errorf("got open %t and protected %t, want both", st.IsOpen(d), d.Protected)
	}
	if !st.Meta.AwaitsRestore {
		t.Error("got a cluster that takes no further backup, want one that still takes the credentials of a backup with secrets")
	}
}

func TestBackupWithoutSecretsKeepsProtection(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	protected := droplet(0, inventory.Serving)
	protected.Protected = true
	c.put(protected)

	var got string
	for export := must(c.nodes[0].cluster.Export(t.Context(), &pb.ExportRequest{RecoveryData: true})); got == ""; {
		got = must(export.Recv()).GetRecoveryData()
	}
	if !strings.Contains(got, protected.Name) {
		t.Errorf("got %s, want the protected droplet %s", got, protected.Name)
	}
}
