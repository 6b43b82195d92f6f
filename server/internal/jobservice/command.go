package jobservice

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// The limits of one-off commands. Every node keeps their records in memory.
const (
	maxCommandBytes   = 16 << 10
	maxCommandTimeout = 24 * time.Hour
	maxActiveCommands = 5 // in a pool
)

// RunCommand implements pb.JobServiceServer.
func (s *Service) RunCommand(ctx context.Context, req *pb.RunCommandRequest) (*pb.RunCommandResponse, error) {
	oneOff, err := parseOneOff(req, auth.FromContext(ctx).Name)
	if err != nil {
		return nil, err
	}
	m := txn.Mutation{RequestID: req.GetRequestId(), Target: "run a command in " + api.ID(req.GetPool())}
	m.AddContent(req)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.RunCommandResponse], err error) {
		p, err := s.findPool(st, req.GetPool())
		if err != nil {
			return d, err
		}
		if err := checkMayRunCommand(ctx, st, p); err != nil {
			return d, err
		}

		name := "run-" + strings.ToLower(rand.Text()[:8])
		d.Result = &pb.RunCommandResponse{Job: name}
		d.Operation = txn.Awaiting(change.Step{Kind: change.Job, Pool: p.Name, Subject: name, Names: []string{name}})
		d.Txn = s.addRun(st, p, &inventory.JobHistory{Pool: p.Name, Job: name, OneOff: oneOff}, name)
		return d, nil
	})
	return out.Result, err
}

// parseOneOff validates a request. Its errors do not quote the command, which may have secrets.
func parseOneOff(req *pb.RunCommandRequest, caller string) (*inventory.OneOff, error) {
	command := req.GetCommand()
	timeout := time.Duration(schema.WithDefaults(inventory.Job{}).Timeout)
	if req.GetTimeout() != nil {
		timeout = req.GetTimeout().AsDuration()
	}

	var v api.Violations
	size := len(strings.Join(command, " "))
	v.Check(len(command) > 0 && command[0] != "", "command", "", "is missing")
	v.Check(size <= maxCommandBytes, "command", "", fmt.Sprintf("has %d bytes, and the limit is 16 KiB: put a script into the image", size))
	v.Check(!strings.Contains(strings.Join(command, ""), "\x00"), "command", "", "must not contain a NUL character")
	v.Check(timeout >= time.Second && timeout <= maxCommandTimeout, "timeout", timeout.String(), "must be from 1s to 24h")
	return &inventory.OneOff{Command: command, Timeout: inventory.Duration(timeout.Truncate(time.Second)), By: caller}, v.Err()
}

func checkMayRunCommand(ctx context.Context, st *inventory.State, p *inventory.Pool) error {
	const what = "the command"
	if p.Template.Container == nil {
		return api.Invalid("pool", p.Name, "has no template.container: use `doproxy ssh`")
	}
	if err := checkMayStart(ctx, st, p, what); err != nil {
		return err
	}
	active := slices.DeleteFunc(st.OneOffs(p.Name), func(h *inventory.JobHistory) bool { return !h.IsActive() })
	if len(active) >= maxActiveCommands {
		return blocked(p, what, fmt.Sprintf("%d one-off commands are still running or pending; see `doproxy job list %s`", len(active), p.Name))
	}
	return nil
}

// StopCommand implements pb.JobServiceServer.
func (s *Service) StopCommand(ctx context.Context, req *pb.StopCommandRequest) (*pb.StopCommandResponse, error) {
	m := txn.Mutation{RequestID: req.GetRequestId(), Target: "job stop " + api.ID(req.GetPool()) + " " + req.GetJob()}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.StopCommandResponse], err error) {
		p, err := s.findPool(st, req.GetPool())
		if err != nil {
			return d, err
		}
		h := st.JobHistory(p.Name, req.GetJob())
		if h.OneOff == nil {
			return d, &api.Error{Code: codes.NotFound, Reason: api.ReasonJobNotFound, Claim: api.NothingChanged, Message: fmt.Sprintf(
				"pool %s has no one-off command %s, and declared jobs cannot be stopped: see `doproxy job list %[1]s`", p.Name,
				api.Quote(req.GetJob()))}
		}

		d.Result = new(pb.StopCommandResponse)
		d.Operation = txn.Awaiting(change.Step{Kind: change.JobStop, Pool: p.Name, Subject: h.Job})
		if h.IsActive() {
			markStopped(h, auth.FromContext(ctx).Name)
			d.Txn.Guards = []inventory.Guard{{Key: s.Store.Keys.Pool(p.Name), Mod: p.Mod}}
			d.Txn.Add(inventory.Put(s.Store.Keys, h))
		}
		return d, nil
	})
	return out.Result, err
}

// markStopped asks the leader to kill an active one-off command. It ends one that has no droplet yet.
func markStopped(h *inventory.JobHistory, caller string) {
	h.OneOff = new(*h.OneOff)
	h.OneOff.StoppedBy = caller
	if r := &h.Runs[0]; r.State == inventory.JobPending {
		r.State = inventory.JobFailed
		r.Ended = time.Now().UTC()
		r.Message = "it was stopped by " + caller + " before it started"
	}
}

// oneOffs returns a pool's one-off commands. Masking cannot stop a command that encodes a secret, so only callers who may run commands
// see them and their output.
func oneOffs(st *inventory.State, p *inventory.Pool, mayRunCommands bool) (all []*pb.JobStatus) {
	for _, h := range st.OneOffs(p.Name) {
		status := statusOf(h, mayRunCommands)
		status.Requester = h.OneOff.By
		if mayRunCommands {
			status.Command = lists.Map(h.OneOff.Command, secret.Hide)
		}
		all = append(all, status)
	}
	return all
}
