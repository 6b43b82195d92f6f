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
	if req.GetClose() {
		verb = "close and " + verb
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
	if err := checkStranding(st, droplets, req); err != nil {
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
		m := reports.Droplet(&next)
		m.Open = st.IsOpen(drop) && !req.GetClose()
		d.Result.Droplets = append(d.Result.Droplets, m)
	}
	if len(leaving) > 0 {
		return d, dropletsLeaving(leaving)
	}
	var closed []string
	if req.GetClose() {
		closed = s.closeDroplets(st, &d.Txn, touched, droplets)
	}
	if req.GetValidateOnly() {
		d.Result.Forecast = s.Forecaster.Combined(st, &d.Txn, touched...)
	}
	d.Event = protectionEvent(req.GetProtected(), changed, closed)
	if len(pools) == 1 {
		d.Event.Pool = droplets[0].Pool
	}
	return d, nil
}

// checkStranding rejects a request that would let healing or scale-in delete a droplet that stays open.
func checkStranding(st *inventory.State, droplets []*inventory.Droplet, req *pb.SetDropletProtectionRequest) error {
	i := slices.IndexFunc(droplets, func(d *inventory.Droplet) bool { return d.Protected && st.IsOpen(d) })
	if i < 0 || req.GetProtected() || req.GetClose() {
		return nil
	}
	d := droplets[i]
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonDropletProtected, Claim: api.NothingChanged, Subject: d.Name,
		Message: d.Name + " is still open, and " + inventory.StrandsText,
		Metadata: map[string]string{"fix": "once no client uses the old load balancer, run `" + inventory.CloseCommand(d.Pool) +
			"`; to give up only this droplet, run `doproxy droplet unprotect --close " + d.Name + "`"}}
}

// closeDroplets adds the writes that close some droplets of pools, and returns the names of those that were open.
func (s *Service) closeDroplets(st *inventory.State, tx *inventory.Txn, pools []*inventory.Pool, droplets []*inventory.Droplet) []string {
	var names []string
	var ids []int64
	for _, d := range droplets {
		if st.IsOpen(d) {
			names = append(names, d.Name)
			ids = append(ids, d.ID)
		}
	}
	for _, p := range pools {
		if next := p.WithoutOpen(ids...); len(next.OpenDroplets) < len(p.OpenDroplets) {
			_, op := inventory.Put(s.Store.Keys, next) // the pool is guarded already
			tx.Ops = append(tx.Ops, op)
		}
	}
	return names
}

func protectionEvent(isProtected bool, changed, closed []string) *inventory.Event {
	kind, what := condition.DropletsUnprotected, "deletion protection removed"
	if isProtected {
		kind, what = condition.DropletsProtected, "protected from deletion"
	}
	var parts []string
	if len(closed) > 0 {
		kind = condition.DropletsClosed
		parts = append(parts, strings.Join(closed, ", ")+": closed to the old load balancer")
	}
	if len(changed) > 0 {
		parts = append(parts, strings.Join(changed, ", ")+": "+what)
	}
	return &inventory.Event{Type: kind, Message: strings.Join(parts, "; ") + ", by request"}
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

func dropletsProtected(st *inventory.State, names []string) error {
	err := &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonDropletProtected, Subject: strings.Join(names, " "),
		Message: "protected from deletion: " + phrase.List(names), Claim: api.NothingChanged,
		Advice:   fmt.Sprintf("remove the protection first (doproxy droplet unprotect %s)", strings.Join(names, " ")),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
	for _, name := range names {
		if d := st.Droplets.Get(name); st.IsOpen(d) {
			err.Message += "; " + inventory.StrandsText
			err.Advice = "once no client uses the old load balancer, run " + inventory.CloseCommand(d.Pool)
			break
		}
	}
	return err
}

func dropletsLeaving(names []string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonDropletLeaving, Claim: api.NothingChanged,
		Subject:  strings.Join(names, " "),
		Message:  fmt.Sprintf("cannot protect droplets that are already being deleted: %s", phrase.List(names)),
		Metadata: map[string]string{"droplets": strings.Join(names, " ")}}
}
