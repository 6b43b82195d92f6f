package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/internal/remote/bucket"
	"github.com/doproxy/doproxy/inventory"
)

// digestOf identifies a cluster's configuration and credentials. It ignores what changes without an operator, such as autoscaled sizes.
func digestOf(st *inventory.State) string {
	parts := map[string]any{"settings": st.Settings, "meta": st.Meta, "ca": st.Authority, "acme": st.ACMEAccount}
	for p := range st.Pools.Values() {
		parts["pool "+p.Name] = []any{&release.AsServing(st, p).PoolSpec, p.StableWeights()}
		if p.ManualMaintenance != nil {
			parts["maintenance "+p.Name] = p.ManualMaintenance
		}
		if rename.IsHeld(st.Pools, p) {
			parts["redirect "+p.Name] = p.Rename.Held
		}
		if p.Lock != nil {
			parts["lock "+p.Name] = p.Lock
		}
		if !p.Autoscaling.ChangesSize() {
			parts["size "+p.Name] = p.WithoutStop().Desired
		}
	}
	for t := range st.Tokens.Values() {
		parts["token "+t.Name] = t
	}
	for c := range st.Certificates.Values() {
		parts["client "+c.Serial] = c
	}
	for c := range st.SiteCertificates.Values() {
		parts["site "+c.Name] = c.Chain
	}
	for id := range st.SecretKeys.Keys() {
		parts["key "+id] = true
	}
	for m := range st.Members.Values() {
		parts["node "+m.Name] = m.PublicIPv4 // a recovery removes it from DNS
	}
	for d := range st.Droplets.Values() {
		if d.Protected {
			parts["protected "+d.Name] = d.ID
		}
	}
	for p := range st.Pools.Values() {
		if len(p.OpenDroplets) > 0 {
			parts["open "+p.Name] = p.OpenDroplets
		}
	}
	sum := sha256.New()                    // Meta.HashKey is part of the input, so the digest confirms no guess of a secret
	_ = json.NewEncoder(sum).Encode(parts) // records always marshal
	return hex.EncodeToString(sum.Sum(nil))
}

// reasonToHold says why a backup of st must not follow the newest one in its folder, or returns "".
func reasonToHold(st *inventory.State, newest bucket.Backup) string {
	isFromBeforeRebuild := newest.Time.Before(st.Meta.Rebuilt)
	switch {
	case newest.UID != st.Meta.UID:
		return "that one is from another cluster"
	case isFromBeforeRebuild && st.Meta.AwaitsRestore:
		return "the cluster was rebuilt, and has not been restored"
	case st.Pools.Len() == 0 && (st.LastBackup == nil || st.LastBackup.Pools > 0):
		return "the cluster has no pools"
	}
	for _, p := range st.SortedPools() {
		switch {
		case isFromBeforeRebuild && p.AwaitsSpec():
			return "pool " + p.Name + " was rebuilt from tags, and has not been applied"
		case isFromBeforeRebuild && running.Compare(st, p).Difference != running.Difference{}:
			return "the droplets of pool " + p.Name + " run another release than the stored one"
		case newest.Time.Before(p.RestoredAt):
			return "pool " + p.Name + " comes from an old snapshot of the store"
		}
	}
	return ""
}
