package poolservice

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

var sourcePattern = regexp.MustCompile(`^(request|alert/[A-Za-z0-9._-]{1,64})$`)

// SetSizeOverride implements pb.PoolServiceServer.
func (s *Service) SetSizeOverride(ctx context.Context, req *pb.SetSizeOverrideRequest) (*pb.Pool, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	now := timing.StampNow()
	o := inventory.SizeOverride{Source: req.GetSource(), Size: int(req.GetSize()), IsFixed: req.GetFixed(), Until: now.Add(edit.DefaultHold),
		Reason: req.GetReason()}
	if req.GetExpireTime() != nil {
		o.Until = req.GetExpireTime().AsTime()
	}
	var v api.Violations
	v.Check(sourcePattern.MatchString(o.Source), "source", o.Source,
		`must be "request", or "alert/" and 1 to 64 letters, digits, "-", "_" and "."`)
	v.Check(o.Until.After(now) && o.Until.Before(now.Add(api.MaxHold+time.Minute)), "expire_time", o.Until.Format(time.RFC3339),
		"must be in the future, and at most 31 days from now")
	v.Check(len(o.Reason) <= apierror.MaxReason, "reason", o.Reason, fmt.Sprintf("is too long: at most %d bytes", apierror.MaxReason))
	m := txn.For(req, "override the size of "+name)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Pool], err error) {
		if err := v.Err(); err != nil { // not for a retry, whose expire_time may have passed
			return d, err
		}
		p, err := s.Store.FindManagedPool(st, name, "")
		if err != nil {
			return d, err
		}
		next := *p
		text := fmt.Sprintf("autoscaling resumes: the override by %s was removed", o.Source)
		switch {
		case req.Size == nil && o.Source == edit.SourceRequest && !p.Autoscaling.ChangesSize():
			return d, noAutoscaler(p, "changes its size") // an alert may end at any time
		case req.Size == nil:
			next.Overrides = edit.WithoutOverride(p.Overrides, o.Source)
		case !p.Autoscaling.ChangesSize():
			return d, noAutoscaler(p, "changes its size")
		case o.Size < 0 || o.Size > p.Max:
			return d, apierror.OutOfBounds(p, int64(o.Size))
		default:
			edit.SetOverride(st, &next, o)
			text = describeOverride(o) + ", by " + o.Source + phrase.Because(o.Reason)
		}
		s.Store.PutPool(&d.Txn, p, &next)
		d.Operation = txn.Awaiting()
		if req.Size != nil {
			d.Operation = txn.Awaiting(change.Step{Kind: change.Size, Pool: name})
		}
		d.Result = view.PoolSummary(st, &next)
		d.Event = &inventory.Event{Type: condition.PoolScaled, Pool: name, Message: text}
		return d, nil
	})
	return out.Result, err
}

// describeOverride returns a text such as "at least 10 droplets until 2026-12-17T14:05:00Z".
func describeOverride(o inventory.SizeOverride) string {
	bound := "at least"
	if o.IsFixed {
		bound = "exactly"
	}
	return fmt.Sprintf("%s %d droplets until %s", bound, o.Size, o.Until.UTC().Format(time.RFC3339))
}
