package clusterservice

import (
	"context"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Silence implements pb.ClusterServiceServer. It replaces an existing silence.
func (s *Service) Silence(ctx context.Context, req *pb.SilenceRequest) (*pb.SilenceResponse, error) {
	event := inventory.Event{Type: condition.Silenced, Message: "the silence was deleted"}
	length, err := req.GetDuration().AsDuration(), apierror.CheckReason(req.GetReason())
	switch {
	case err != nil:
	case length < 0 || length > inventory.MaxSilence:
		err = api.Invalid("duration", length.String(), "must be between 0 and 30 days")
	case (req.GetPool() == "") == (req.GetNode() == ""):
		err = api.Invalid("pool", req.GetPool(), "or node is required, but not both")
	case req.GetPool() != "":
		event.Pool, err = api.ParsePool("pool", req.GetPool())
	default:
		event.Node, err = api.ParseNode("node", req.GetNode())
	}
	if err != nil {
		return nil, err
	}
	var silence *inventory.Silence
	res := &pb.SilenceResponse{}
	if length > 0 {
		silence = &inventory.Silence{Until: timing.StampNow().Add(length), Reason: req.GetReason()}
		res.ExpireTime = api.Timestamp(silence.Until)
		event.Message = "alerts are silenced until " + prose.Time(silence.Until) + phrase.Because(silence.Reason)
	}
	out, err := txn.Run(ctx, s.Store, txn.For(req, "silence"), func(st *inventory.State) (d txn.Decision[*pb.SilenceResponse], err error) {
		d.Result = res
		d.Event = new(event)
		if event.Pool != "" {
			p, err := s.Store.FindPool(st, event.Pool, "")
			if err == nil {
				next := *p
				next.Silence = silence
				s.Store.PutPool(&d.Txn, p, &next)
			}
			return d, err
		}
		m, err := s.Store.FindMember(st, event.Node)
		if err == nil {
			next := *m
			next.Silence = silence
			d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		}
		return d, err
	})
	return out.Result, err
}
