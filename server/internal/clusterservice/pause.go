package clusterservice

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Pause implements pb.ClusterServiceServer. An existing pause is unchanged.
func (s *Service) Pause(ctx context.Context, req *pb.PauseRequest) (*pb.PauseResponse, error) {
	if err := apierror.CheckReason(req.GetReason()); err != nil {
		return nil, err
	}
	now := timing.StampNow()
	if req.GetPool() != "" {
		return s.pausePool(ctx, req, now)
	}
	out, err := txn.Run(ctx, s.Store, txn.For(req, "pause"),
		func(st *inventory.State) (d txn.Decision[*pb.PauseResponse], err error) {
			if _, bad := st.Unreadable[s.Store.Keys.Pause()]; bad {
				d.Result = &pb.PauseResponse{Pause: api.PauseToProto(st.Pause)} // an unreadable pause is in effect
				return d, nil
			}
			if st.Pause != nil {
				d.Txn.Guards = []inventory.Guard{{Key: s.Store.Keys.Pause(), Mod: st.Pause.Mod}}
				d.Result = &pb.PauseResponse{Pause: api.PauseToProto(st.Pause)}
				return d, nil
			}
			p := &inventory.Pause{Since: now, Node: s.Store.Node, Reason: req.GetReason()}
			d.Txn.Add(inventory.Put(s.Store.Keys, p))
			d.Result = &pb.PauseResponse{Pause: api.PauseToProto(p)}
			d.Event = &inventory.Event{Type: inventory.EventClusterPaused,
				Message: "all cloud changes are paused, by request" + phrase.Because(p.Reason)}
			return d, nil
		})
	return out.Result, err
}

// pausePool pauses one pool. An existing pause is unchanged.
func (s *Service) pausePool(ctx context.Context, req *pb.PauseRequest, now time.Time) (*pb.PauseResponse, error) {
	pool, err := api.ParsePool("pool", req.GetPool())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "pause "+pool)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.PauseResponse], err error) {
		p, err := s.Store.FindPool(st, pool, "")
		if err != nil {
			return d, err
		}
		next := *p
		if next.Paused == nil {
			next.Paused = &inventory.Pause{Since: now, Node: s.Store.Node, Reason: req.GetReason()}
			d.Event = &inventory.Event{Type: inventory.EventPoolPaused, Pool: pool, Message: "cloud changes for this pool are paused, by " +
				"request" + phrase.Because(req.GetReason())}
		}
		s.Store.PutPool(&d.Txn, p, &next)
		d.Result = &pb.PauseResponse{Pause: api.PauseToProto(next.Paused)}
		return d, nil
	})
	return out.Result, err
}

// Resume implements pb.ClusterServiceServer.
func (s *Service) Resume(ctx context.Context, req *pb.ResumeRequest) (*pb.ResumeResponse, error) {
	m := txn.For(req, "resume "+req.GetPool())
	decide, pool := s.resume(ctx), ""
	if req.GetPool() != "" {
		var err error
		if pool, err = api.ParsePool("pool", req.GetPool()); err != nil {
			return nil, err
		}
		decide = s.resumePool(pool)
	}
	out, err := txn.Run(ctx, s.Store, m, decide)
	if err != nil {
		return nil, err
	}
	if !m.DryRun && (out.Result || pool != "") {
		s.Editor.RestartDeadlines(ctx, pool)
	}
	return &pb.ResumeResponse{Resumed: out.Result}, nil
}

// resume ends the cluster's pause, even if its record is unreadable.
func (s *Service) resume(ctx context.Context) func(*inventory.State) (txn.Decision[bool], error) {
	return func(st *inventory.State) (d txn.Decision[bool], err error) {
		if st.Pause == nil {
			d.Txn.Guards = []inventory.Guard{{Key: s.Store.Keys.Pause()}}
			return d, nil
		}
		p := *st.Pause
		if _, d.ReplacesUnreadable = st.Unreadable[s.Store.Keys.Pause()]; d.ReplacesUnreadable {
			kv, err := s.Store.Get(ctx, s.Store.Keys.Pause())
			if err != nil {
				return d, err
			}
			p.Mod = kv.Mod
		}
		d.Txn.Add(inventory.Delete(s.Store.Keys, &p))
		d.Result = true
		d.Event = &inventory.Event{Type: condition.ClusterResumed, Message: "cloud changes resumed, by request"}
		return d, nil
	}
}

// resumePool ends a pool's pause and the stop of its replacements, and clears its create backoff.
func (s *Service) resumePool(pool string) func(*inventory.State) (txn.Decision[bool], error) {
	return func(st *inventory.State) (d txn.Decision[bool], err error) {
		p, err := s.Store.FindPool(st, pool, "")
		if err != nil {
			return d, err
		}
		next := *p
		next.Paused = nil
		next.ClearFailures()
		s.Store.PutPool(&d.Txn, p, &next)
		s.Editor.ResumeReplacements(st, pool, &d.Txn)
		d.Result = len(d.Txn.Ops) > 0
		d.Event = &inventory.Event{Type: condition.PoolResumed, Pool: pool, Message: "resumed, by request"}
		return d, nil
	}
}
