package server

import (
	"context"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// GetSettings implements pb.ClusterServiceServer.
func (s *Server) GetSettings(context.Context, *pb.GetSettingsRequest) (*pb.Settings, error) {
	st, err := s.state()
	if err != nil {
		return nil, err
	}
	return api.SettingsToProto(st.Meta, st.Settings, false), nil
}

// UpdateSettings implements pb.ClusterServiceServer.
func (s *Server) UpdateSettings(ctx context.Context, req *pb.UpdateSettingsRequest) (*pb.Settings, error) {
	if req.GetSettings() == nil {
		return nil, api.ValidateSettings(nil)
	}
	m := mutation{target: "update settings", dry: req.GetValidateOnly()}
	hasNewLimits := false
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.Settings], err error) {
		merged := api.SettingsToProto(st.Meta, st.Settings, true)
		if etag := req.GetSettings().GetEtag(); etag != "" && etag != merged.Etag {
			return d, settingsChanged(etag, merged.Etag)
		}
		if err := api.Merge(merged, req.GetSettings(), req.GetUpdateMask(), "update_mask"); err != nil {
			return d, err
		}
		var v api.Violations
		v.CheckSettings(merged, "settings.")
		if err := v.Err(); err != nil {
			return d, err
		}
		changed, event, err := s.putSettings(st, wantedSettings(st, merged, req.GetUpdateMask().GetPaths()), &d.txn)
		if err != nil {
			return d, err
		}
		found, err := findConflicts(ctx, st, changed.Settings, nil, func(string) string { return "settings." })
		if err != nil {
			return d, err
		}
		found.warnSettings(changed.Settings)
		d.answer, d.event, hasNewLimits = changed.Settings, event, changesLimits(changed)
		d.answer.Warnings = append(d.answer.Warnings, webhookWarnings(st, d.answer, nil)...)
		return d, s.room(st, d.txn.Ops)
	})
	if err == nil && !m.dry && hasNewLimits {
		s.restartDeadlines(ctx, "")
	}
	return out.answer, err
}

// wantedSettings returns the settings of a request. Pinned addresses stay unless the request removes them explicitly: with
// clear_reserved_ips, or with a path of its update mask.
func wantedSettings(st *inventory.State, m *pb.Settings, paths []string) inventory.Settings {
	wanted := api.SettingsFromProto(m)
	in, kept := &wanted.Ingress, st.Settings.Ingress.PinnedIPs
	if slices.Contains(paths, "ingress.pinned_ips") {
		kept = nil
	}
	pinned := in.WithPinnedIPs(kept...)
	if m.GetIngress().GetClearReservedIps() || slices.Contains(paths, "ingress.reserved_ips") {
		pinned.ReservedIPs = in.ReservedIPs
		pinned.PinnedIPs = slices.DeleteFunc(slices.Clone(pinned.PinnedIPs), func(a netip.Addr) bool {
			return !slices.Contains(in.ReservedIPs, a)
		})
	}
	*in = pinned
	return wanted
}

// putSettings adds wanted settings to a transaction. Limits that wanted does not set stay, and so do secrets of which it has the hash. The
// event is nil if nothing differs.
func (s *Server) putSettings(
	st *inventory.State, wanted inventory.Settings, txn *inventory.Txn,
) (*pb.SettingsChange, *inventory.Event, error) {
	var v api.Violations
	wanted = withSettingsSecrets(st, wanted, &v)
	if err := v.Err(); err != nil {
		return nil, nil, err
	}
	next := *st.Settings
	next.Limits, next.Ingress, next.Notifications = wanted.Limits.Or(st.Settings.Limits), wanted.Ingress, wanted.Notifications
	next.Defaults = wanted.Defaults
	guard, op := inventory.Put(s.keys, &next)
	txn.Guards = append(txn.Guards, guard)
	stored := st.Settings
	if stored.Mod == 0 { // nodes remember settings whose record was deleted, and those are to be written again
		stored = new(inventory.Settings)
	}
	c := &pb.SettingsChange{Settings: api.SettingsToProto(st.Meta, &next, false), Changes: api.SettingsChanges(st.Meta, stored, &next)}
	c.Settings.Warnings = settingsWarnings(st, &next)
	if c.Settings.Etag == api.SettingsETag(st.Meta, stored) {
		return c, nil, nil
	}
	txn.Ops = append(txn.Ops, op)
	if len(c.Changes) == 0 { // a default was written down
		return c, nil, nil
	}
	return c, &inventory.Event{Type: inventory.EventSettingsChanged, Message: "settings changed: " + summary(c.Changes)}, nil
}
