package server

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maxReason bounds what people write to explain a request.
const maxReason = 500

func checkReason(reason string) error {
	var v api.Violations
	v.Check(len(reason) <= maxReason, "reason", reason, fmt.Sprintf("is too long: at most %d bytes", maxReason))
	return v.Err()
}

// pausedText says for people what is paused, since when and why. pool is empty if
// everything is.
func pausedText(p *inventory.Pause, pool string) string {
	text := "all cloud changes are paused"
	if pool != "" {
		text = "cloud changes for pool " + pool + " are paused"
	}
	if !p.Since.IsZero() {
		text += " since " + p.Since.UTC().Format(time.RFC3339)
	}
	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	return text
}

// Pause implements pb.ClusterServiceServer. A pause that stands stays as it is.
func (s *Server) Pause(ctx context.Context, req *pb.PauseRequest) (*pb.PauseResponse, error) {
	if err := checkReason(req.GetReason()); err != nil {
		return nil, err
	}
	now := time.Now().UTC().Truncate(time.Millisecond)
	if req.GetPool() != "" {
		return s.pausePool(ctx, req, now)
	}
	out, err := change(ctx, s, mutation{target: "pause", dry: req.GetValidateOnly()},
		func(st *inventory.State) (d decision[*pb.PauseResponse], err error) {
			if _, bad := st.Unreadable[s.keys.Pause()]; bad {
				d.answer = &pb.PauseResponse{Pause: api.PauseToProto(st.Pause)} // whatever it says, it stands
				return d, nil
			}
			if st.Pause != nil {
				d.txn.Guards = []inventory.Guard{{Key: s.keys.Pause(), Mod: st.Pause.Mod}}
				d.answer = &pb.PauseResponse{Pause: api.PauseToProto(st.Pause)}
				return d, nil
			}
			p := &inventory.Pause{Since: now, Node: s.node, Reason: req.GetReason()}
			d.txn.Add(inventory.Put(s.keys, p))
			d.answer = &pb.PauseResponse{Pause: api.PauseToProto(p)}
			d.event = &inventory.Event{Type: inventory.EventClusterPaused,
				Message: "all cloud changes are paused, by request" + because(p.Reason)}
			return d, nil
		})
	return out.answer, err
}

// pausePool holds what concerns one pool. A pause that stands stays as it is.
func (s *Server) pausePool(ctx context.Context, req *pb.PauseRequest, now time.Time) (*pb.PauseResponse, error) {
	pool, err := api.ParsePool("pool", req.GetPool())
	if err != nil {
		return nil, err
	}
	m := mutation{target: "pause " + pool, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.PauseResponse], err error) {
		p, err := s.poolToChange(st, pool, "")
		if err != nil {
			return d, err
		}
		next := *p
		if next.Paused == nil {
			next.Paused = &inventory.Pause{Since: now, Node: s.node, Reason: req.GetReason()}
			d.event = &inventory.Event{Type: inventory.EventPoolPaused, Pool: pool, Message: "cloud changes for this pool are paused, by " +
				"request" + because(req.GetReason())}
		}
		s.putPool(&d.txn, p, &next)
		d.answer = &pb.PauseResponse{Pause: api.PauseToProto(next.Paused)}
		return d, nil
	})
	return out.answer, err
}

func because(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + reason
}

// Resume implements pb.ClusterServiceServer.
func (s *Server) Resume(ctx context.Context, req *pb.ResumeRequest) (*pb.ResumeResponse, error) {
	m := mutation{target: "resume " + req.GetPool(), dry: req.GetValidateOnly()}
	decide, pool := s.resume(ctx), ""
	if req.GetPool() != "" {
		var err error
		if pool, err = api.ParsePool("pool", req.GetPool()); err != nil {
			return nil, err
		}
		decide = s.resumePool(pool)
	}
	out, err := change(ctx, s, m, decide)
	if err != nil {
		return nil, err
	}
	if !m.dry && (out.answer || pool != "") {
		s.restartDeadlines(ctx, pool)
	}
	return &pb.ResumeResponse{Resumed: out.answer}, nil
}

// resume ends a pause. One whose record cannot be read holds too, and ends too.
func (s *Server) resume(ctx context.Context) func(*inventory.State) (decision[bool], error) {
	return func(st *inventory.State) (d decision[bool], err error) {
		if st.Pause == nil {
			d.txn.Guards = []inventory.Guard{{Key: s.keys.Pause()}}
			return d, nil
		}
		p := *st.Pause
		if _, d.replaces = st.Unreadable[s.keys.Pause()]; d.replaces {
			kv, err := s.get(ctx, s.keys.Pause())
			if err != nil {
				return d, err
			}
			p.Mod = kv.Mod
		}
		d.txn.Add(inventory.Delete(s.keys, &p))
		d.answer = true
		d.event = &inventory.Event{Type: EventClusterResumed, Message: "cloud changes resumed, by request"}
		return d, nil
	}
}

// resumePool ends a pool's pause, and lets it create again if it stopped or waits
// after failures.
func (s *Server) resumePool(pool string) func(*inventory.State) (decision[bool], error) {
	return func(st *inventory.State) (d decision[bool], err error) {
		p, err := s.poolToChange(st, pool, "")
		if err != nil {
			return d, err
		}
		next := *p
		next.Paused = nil
		next.ClearFailures()
		s.putPool(&d.txn, p, &next)
		d.answer = len(d.txn.Ops) > 0
		d.event = &inventory.Event{Type: EventPoolResumed, Pool: pool, Message: "resumed, by request"}
		return d, nil
	}
}
