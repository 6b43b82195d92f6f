package server

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// defaultHold is how long a size that somebody sets holds against the autoscaler.
const defaultHold = time.Hour

// sourceRequest is the SizeOverride.Source of requests by people.
const sourceRequest = "request"

var sourcePattern = regexp.MustCompile(`^(request|alert/[A-Za-z0-9._-]{1,64})$`)

// setOverride sets or replaces the override of one source, and a size that it requires now, so that
// droplets are created before the autoscaler's next pass. next is not shared.
func setOverride(st *inventory.State, next *inventory.Pool, o inventory.SizeOverride) {
	next.Overrides = append(withoutOverride(next.Overrides, o.Source), o)
	if size := min(o.Size, next.Max); o.IsFixed || size > next.Desired {
		next.UnboundedSize = new(next.SizeWithoutBounds())
		setDesired(next, max(size, next.Min))
	}
	scalein.Allow(next, st.PoolDroplets(next.Name))
}

func withoutOverride(overrides []inventory.SizeOverride, source string) []inventory.SizeOverride {
	return slices.DeleteFunc(slices.Clone(overrides), func(o inventory.SizeOverride) bool { return o.Source == source })
}

// withRequestAtMost lowers the size that people have asked for to n: the autoscaler would replace what they delete.
func withRequestAtMost(overrides []inventory.SizeOverride, n int) []inventory.SizeOverride {
	overrides = slices.Clone(overrides)
	for i := range overrides {
		if o := &overrides[i]; o.Source == sourceRequest {
			o.Size = min(o.Size, n)
		}
	}
	return overrides
}

// setDesired records that a request set how many droplets a pool is to have, if that differs.
func setDesired(next *inventory.Pool, n int) {
	if next.Desired != n {
		next.Desired, next.DesiredBy, next.DesiredAt = n, inventory.DesiredByRequest, time.Now().UTC().Truncate(time.Millisecond)
	}
}

// SetSizeOverride implements pb.PoolServiceServer.
func (s *Server) SetSizeOverride(ctx context.Context, req *pb.SetSizeOverrideRequest) (*pb.Pool, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	now := time.Now().UTC().Truncate(time.Millisecond)
	o := inventory.SizeOverride{Source: req.GetSource(), Size: int(req.GetSize()), IsFixed: req.GetFixed(), Until: now.Add(defaultHold),
		Reason: req.GetReason()}
	if req.GetExpireTime() != nil {
		o.Until = req.GetExpireTime().AsTime()
	}
	var v api.Violations
	v.Check(sourcePattern.MatchString(o.Source), "source", o.Source,
		`must be "request", or "alert/" and 1 to 64 letters, digits, "-", "_" and "."`)
	v.Check(o.Until.After(now) && o.Until.Before(now.Add(api.MaxHold+time.Minute)), "expire_time", o.Until.Format(time.RFC3339),
		"must be in the future, and at most 31 days from now")
	v.Check(len(o.Reason) <= maxReason, "reason", o.Reason, fmt.Sprintf("is too long: at most %d bytes", maxReason))
	if err := v.Err(); err != nil {
		return nil, err
	}
	m := mutation{target: "override the size of " + name, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.Pool], err error) {
		p, err := s.poolToChange(st, name, "")
		if err != nil {
			return d, err
		}
		next := *p
		text := fmt.Sprintf("autoscaling resumes: the override by %s was removed", o.Source)
		switch {
		case req.Size == nil && o.Source == sourceRequest && !p.Autoscaling.ChangesSize():
			return d, noAutoscaler(p, "changes its size") // an alert may end at any time
		case req.Size == nil:
			next.Overrides = withoutOverride(p.Overrides, o.Source)
		case !p.Autoscaling.ChangesSize():
			return d, noAutoscaler(p, "changes its size")
		case o.Size < 0 || o.Size > p.Max:
			return d, outOfBounds(p, int64(o.Size))
		default:
			setOverride(st, &next, o)
			text = describeOverride(o) + ", by " + o.Source + because(o.Reason)
		}
		s.putPool(&d.txn, p, &next)
		d.answer = summaryOf(st, &next)
		d.event = &inventory.Event{Type: EventPoolScaled, Pool: name, Message: text}
		return d, nil
	})
	return out.answer, err
}

// describeOverride is "at least 10 droplets until 2026-12-17T14:05:00Z".
func describeOverride(o inventory.SizeOverride) string {
	bound := "at least"
	if o.IsFixed {
		bound = "exactly"
	}
	return fmt.Sprintf("%s %d droplets until %s", bound, o.Size, o.Until.UTC().Format(time.RFC3339))
}
