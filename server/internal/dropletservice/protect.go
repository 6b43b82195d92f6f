package dropletservice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// SetDropletProtection implements pb.DropletServiceServer.
func (s *Service) SetDropletProtection(ctx context.Context, req *pb.SetDropletProtectionRequest) (*pb.SetDropletProtectionResponse, error) {
	refs, err := parseDropletNames(req.GetNames())
	if err != nil {
		return nil, err
	}
	verb := "unprotect"
	if req.GetProtected() {
		verb = "protect"
	}
	m := txn.For(req, verb+" "+strings.Join(req.GetNames(), " "))
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (txn.Decision[*pb.SetDropletProtectionResponse], error) {
		return s.decideProtection(ctx, st, refs, req)
	})
	return out.Result, err
}

func (s *Service) decideProtection(ctx context.Context, st *inventory.State, refs []api.DropletRef, req *pb.SetDropletProtectionRequest) (
	d txn.Decision[*pb.SetDropletProtectionResponse], err error) {
	own := scope.Visible(ctx, st)
	if err := checkListing(st, own, refs, req.GetEtag()); err != nil {
		return d, err
	}
	droplets, err := findAll(own, refs)
	if err != nil {
		return d, err
	}
	d.Result = new(pb.SetDropletProtectionResponse)
	after, reports := st.Droplets, api.ReportsOf(st, nil)
	pools := map[string]bool{}
	var touched []*inventory.Pool
	var changed, leaving []string
	for _, drop := range droplets {
		p, err := s.Store.FindPool(st, drop.Pool, "")
		if err != nil {
			return d, err
		}
		if !pools[p.Name] { // a delete of the droplet writes its pool's record
			pools[p.Name] = true
			touched = append(touched, p)
			d.Txn.Guards = append(d.Txn.Guards, inventory.Guard{Key: s.Store.Keys.Pool(p.Name), Mod: p.Mod})
		}
		next := *drop
		next.Protected = req.GetProtected()
		guard, op := inventory.Put(s.Store.Keys, &next)
		d.Txn.Guards = append(d.Txn.Guards, guard)
		if next.Protected != drop.Protected {
			if next.Protected && (drop.Phase.Leaving() || slices.Contains(p.Remove, drop.Name)) {
				leaving = append(leaving, drop.Name)
			}
			d.Txn.Ops = append(d.Txn.Ops, op)
			changed = append(changed, drop.Name)
			after.Set(drop.Name, &next)
		}
		d.Result.Droplets = append(d.Result.Droplets, reports.Droplet(&next))
	}
	if len(leaving) > 0 {
		return d, dropletsLeaving(leaving)
	}
	if req.GetValidateOnly() {
		d.Result.Forecast = s.Forecaster.Combined(st, &d.Txn, touched...)
	}
	kind, what := condition.DropletsUnprotected, "deletion protection removed"
	if req.GetProtected() {
		kind, what = condition.DropletsProtected, "protected from deletion"
	}
	d.Event = &inventory.Event{Type: kind, Message: strings.Join(changed, ", ") + ": " + what + ", by request"}
	if len(pools) == 1 {
		d.Event.Pool = droplets[0].Pool
	}
	return d, nil
}

// findAll returns the distinct droplets, or an error that names all missing ones.
func findAll(st *inventory.State, refs []api.DropletRef) ([]*inventory.Droplet, error) {
	var found []*inventory.Droplet
	var missing []string
	for _, ref := range refs {
		if d := find(st, ref); d == nil {
			for u := range st.Upstreams.Values() {
				if u.Name == ref.Hostname || u.ID == ref.ID {
					return nil, api.PoolHasMembers(u.Pool)
				}
			}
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
		Message: "protected from deletion: " + phrase.List(names), Claim: api.NothingChanged,
		Advice:   fmt.Sprintf("remove the protection first (doproxy droplet unprotect %s)", strings.Join(names, " ")),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}

func dropletsLeaving(names []string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonDropletLeaving, Claim: api.NothingChanged,
		Subject:  strings.Join(names, " "),
		Message:  fmt.Sprintf("cannot protect droplets that are already being deleted: %s", phrase.List(names)),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}
