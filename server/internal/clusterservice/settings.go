package clusterservice

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/safeguard"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/patch"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// GetSettings implements pb.ClusterServiceServer.
func (s *Service) GetSettings(context.Context, *pb.GetSettingsRequest) (*pb.Settings, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	return api.SettingsToProto(st.Meta, st.Settings, false), nil
}

// UpdateSettings implements pb.ClusterServiceServer.
func (s *Service) UpdateSettings(ctx context.Context, req *pb.UpdateSettingsRequest) (*pb.Settings, error) {
	if req.GetSettings() == nil {
		return nil, api.ValidateSettings(nil)
	}
	body := patch.FromContext(ctx)
	req = proto.CloneOf(req)
	req.UpdateMask = body.WrittenMask(req.GetUpdateMask())
	m := txn.For(req, "update settings")
	m.AddContent(body.Content())
	hasNewLimits := false
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Settings], err error) {
		merged := api.SettingsToProto(st.Meta, st.Settings, true)
		if etag := req.GetSettings().GetEtag(); etag != "" && etag != merged.Etag {
			return d, settingsChanged(etag, merged.Etag)
		}
		if err := api.Merge(merged, req.GetSettings(), req.GetUpdateMask(), "update_mask"); err != nil {
			return d, err
		}
		body.ClearZeros(merged)
		var v api.Violations
		v.CheckSettings(merged, "settings.")
		if err := v.Err(); err != nil {
			return d, err
		}
		replaced := slices.Concat(req.GetUpdateMask().GetPaths(), body.Zeros)
		changed, event, err := s.putSettings(st, requestedSettings(st, merged, replaced), &d.Txn)
		if err != nil {
			return d, err
		}
		if err := s.checkLoadBalancers(ctx, st, changed.Settings); err != nil {
			return d, err
		}
		found, err := warning.FindConflicts(ctx, st, changed.Settings, nil, func(string) string { return "settings." })
		if err != nil {
			return d, err
		}
		found.WarnSettings(changed.Settings)
		d.Named = namedInUpdate(req, body)
		d.Operation = txn.Awaiting(change.ForSettings(requestedSections(req), changed.Settings)...)
		d.Result, d.Event, hasNewLimits = changed.Settings, event, edit.ChangesLimits(changed)
		d.Result.Warnings = append(d.Result.Warnings, warning.ForWebhooks(st, d.Result, nil)...)
		return d, s.Store.CheckCapacity(st, d.Txn.Ops)
	})
	if err == nil && !m.DryRun && hasNewLimits {
		s.Editor.RestartDeadlines(ctx, "")
	}
	return out.Result, err
}

// namedInUpdate returns the removals of safeguards that an update of the settings names.
func namedInUpdate(req *pb.UpdateSettingsRequest, body patch.Body) safeguard.Named {
	named := body.Named("", req.GetUpdateMask(), req.GetRemoveSafeguards())
	if req.GetSettings().GetIngress().GetHttps().GetHsts() != nil { // a duration of zero is not among the body's zeros
		named.Written[""] = append(named.Written[""], safeguard.HSTSField)
	}
	return named
}

// requestedSettings returns the settings of a request. Pinned addresses stay unless the request removes them explicitly: with
// clear_reserved_ips, with a path of its update mask, or with an empty list in JSON.
func requestedSettings(st *inventory.State, m *pb.Settings, paths []string) inventory.Settings {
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

// withdrawNames has the leader delete the DNS records of all names that are not kept, and corrects the result's warning about them.
func (s *Service) withdrawNames(st *inventory.State, kept []inventory.DNSName, result *pb.Settings, tx *inventory.Txn) {
	for fqdn, name := range st.DNS.All() {
		if slices.ContainsFunc(kept, func(n inventory.DNSName) bool { return n.FQDN() == fqdn }) {
			continue
		}
		next := *name
		next.Records = slices.Clone(name.Records)
		for i := range next.Records {
			r := &next.Records[i]
			r.Leaving = true
			r.Reason = "the name was removed from ingress.dns"
			r.Since = timing.StampNow()
		}
		tx.Add(inventory.Put(s.Store.Keys, &next))
	}

	for _, w := range result.GetWarnings() {
		if w.GetField() == "ingress.dns" {
			w.Message = "this cluster's records of the removed names are deleted, unless a name has no others"
		}
	}
}

// requestedBackups returns the backup settings after a request. Both may be nil. The retention changes only if the request names one.
func requestedBackups(wanted, stored *inventory.Backups) *inventory.Backups {
	if wanted == nil || stored == nil {
		return cmp.Or(wanted, stored)
	}
	next := *wanted
	next.KeepDays = cmp.Or(wanted.KeepDays, stored.KeepDays)
	return &next
}

// putSettings adds settings to a transaction. Unset limits and hashed secrets keep their values. The event is nil if nothing changes.
func (s *Service) putSettings(
	st *inventory.State, wanted inventory.Settings, tx *inventory.Txn,
) (*pb.SettingsChange, *inventory.Event, error) {
	var v api.Violations
	wanted = edit.WithSettingsSecrets(st, wanted, &v)
	if err := v.Err(); err != nil {
		return nil, nil, err
	}
	next := *st.Settings
	next.Limits, next.Ingress, next.Notifications = wanted.Limits.Or(st.Settings.Limits), wanted.Ingress, wanted.Notifications
	next.Defaults, next.Backups = wanted.Defaults, requestedBackups(wanted.Backups, next.Backups)
	if f := wanted.Firewalls; f != nil && f.Managed != nil { // only an explicit value changes it
		next.Firewalls = f
	}
	next.LoadBalancers = wanted.LoadBalancers.Or(st.Settings.LoadBalancers)
	guard, op := inventory.Put(s.Store.Keys, &next)
	tx.Guards = append(tx.Guards, guard)
	stored := st.Settings
	if stored.Mod == 0 { // nodes remember settings whose record was deleted, and those are to be written again
		stored = new(inventory.Settings)
	}
	c := &pb.SettingsChange{Settings: api.SettingsToProto(st.Meta, &next, false), Changes: api.SettingsChanges(st.Meta, stored, &next)}
	c.Settings.Warnings = warning.ForSettings(st, &next)
	if c.Settings.Etag == api.SettingsETag(st.Meta, stored) {
		return c, nil, nil
	}
	tx.Ops = append(tx.Ops, op)
	if len(c.Changes) == 0 { // a default became explicit
		return c, nil, nil
	}
	return c, &inventory.Event{Type: inventory.EventSettingsChanged, Message: "settings changed: " + phrase.Changes(c.Changes)}, nil
}
