package server

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// SetDropletProtection implements pb.DropletServiceServer.
func (s *Server) SetDropletProtection(ctx context.Context, req *pb.SetDropletProtectionRequest) (*pb.SetDropletProtectionResponse, error) {
	refs, err := parseDoomed(req.GetNames())
	if err != nil {
		return nil, err
	}
	verb := "unprotect"
	if req.GetProtected() {
		verb = "protect"
	}
	m := mutation{target: verb + " " + strings.Join(req.GetNames(), " "), dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (decision[*pb.SetDropletProtectionResponse], error) {
		return s.decideProtection(ctx, st, refs, req)
	})
	return out.answer, err
}

func (s *Server) decideProtection(ctx context.Context, st *inventory.State, refs []api.DropletRef, req *pb.SetDropletProtectionRequest) (
	d decision[*pb.SetDropletProtectionResponse], err error) {
	own := visible(ctx, st)
	if err := checkListing(st, own, refs, req.GetEtag()); err != nil {
		return d, err
	}
	droplets, err := findAll(own, refs)
	if err != nil {
		return d, err
	}
	d.answer = new(pb.SetDropletProtectionResponse)
	after, reports := st.Droplets, api.ReportsOf(st, nil)
	pools := map[string]bool{}
	var touched []*inventory.Pool
	var changed, leaving []string
	for _, drop := range droplets {
		p, err := s.poolToChange(st, drop.Pool, "")
		if err != nil {
			return d, err
		}
		if !pools[p.Name] { // a delete of the droplet writes its pool's record
			pools[p.Name] = true
			touched = append(touched, p)
			d.txn.Guards = append(d.txn.Guards, inventory.Guard{Key: s.keys.Pool(p.Name), Mod: p.Mod})
		}
		next := *drop
		next.Protected = req.GetProtected()
		guard, op := inventory.Put(s.keys, &next)
		d.txn.Guards = append(d.txn.Guards, guard)
		if next.Protected != drop.Protected {
			if next.Protected && (drop.Phase.Leaving() || slices.Contains(p.Remove, drop.Name)) {
				leaving = append(leaving, drop.Name)
			}
			d.txn.Ops = append(d.txn.Ops, op)
			changed = append(changed, drop.Name)
			after.Set(drop.Name, &next)
		}
		d.answer.Droplets = append(d.answer.Droplets, reports.Droplet(&next))
	}
	if len(leaving) > 0 {
		return d, dropletsLeaving(leaving)
	}
	if req.GetValidateOnly() {
		d.answer.Forecast = s.forecast(st, &d.txn, touched...)
	}
	kind, what := EventDropletsUnprotected, "deletion protection removed"
	if req.GetProtected() {
		kind, what = EventDropletsProtected, "protected from deletion"
	}
	d.event = &inventory.Event{Type: kind, Message: strings.Join(changed, ", ") + ": " + what + ", by request"}
	if len(pools) == 1 {
		d.event.Pool = droplets[0].Pool
	}
	return d, nil
}

// findAll returns the droplets that are meant, each once, or an error that names
// all that do not exist.
func findAll(st *inventory.State, refs []api.DropletRef) ([]*inventory.Droplet, error) {
	var found []*inventory.Droplet
	var missing []string
	for _, ref := range refs {
		if d := find(st, ref); d == nil {
			missing = append(missing, ref.Text)
		} else if !slices.Contains(found, d) {
			found = append(found, d)
		}
	}
	if len(missing) > 0 {
		return nil, dropletNotFound(missing)
	}
	return found, nil
}

func dropletsProtected(names []string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonDropletProtected, Subject: strings.Join(names, " "),
		Message: "protected from deletion: " + enumerate(names), Claim: api.NothingChanged,
		Advice:   fmt.Sprintf("remove the protection first (doproxy unprotect %s)", strings.Join(names, " ")),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}

func dropletsLeaving(names []string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonDropletLeaving, Claim: api.NothingChanged,
		Subject:  strings.Join(names, " "),
		Message:  fmt.Sprintf("cannot protect droplets that are already being deleted: %s", enumerate(names)),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}

// withProtection adds a protected droplet to a pool's ImportProtected, so that it is protected again when it is adopted without its record.
func withProtection(ids []int64, d *inventory.Droplet) []int64 {
	if d == nil || !d.Protected || d.ID == 0 || slices.Contains(ids, d.ID) {
		return ids
	}
	return slices.Sorted(slices.Values(append(slices.Clone(ids), d.ID)))
}
