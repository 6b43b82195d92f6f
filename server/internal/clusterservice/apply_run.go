package clusterservice

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// applyRun commits an Apply in numbered steps, each of which is one transaction. With a request ID, a step stores its responses. A retry
// repeats those, and applies only the objects that have none.
type applyRun struct {
	service *Service
	whole   applyRequest

	responses []*pb.ApplyResponse
	operation string

	rest      applyRequest   // the objects without a response
	parts     []applyRequest // the transactions for rest; empty until it is validated
	conflicts *warning.Conflicts
}

// finish runs steps until every object has a response.
func (r *applyRun) finish(ctx context.Context) error {
	if err := r.runStep(ctx, r.rest.mutation); err != nil {
		return err
	}

	// A partial apply is finished even if the caller disconnects.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), applyTimeout)
	defer cancel()
	for step := 1; r.rest.objects() > 0; step++ {
		if err := r.runStep(ctx, r.rest.mutation.Step(strconv.Itoa(step))); err != nil {
			return err
		}
	}
	return nil
}

func (r *applyRun) runStep(ctx context.Context, m txn.Mutation) error {
	s := r.service
	if len(r.parts) == 0 {
		st, err := s.Store.CatchUp(ctx)
		if err != nil {
			return err
		}
		// What was applied is not validated again, because later changes may have made it invalid.
		if first, err := txn.Replay[applyPlan](ctx, s.Store, m); err != nil || first.IsReplay {
			r.collect(first)
			return err
		}
		if err := r.planParts(ctx, st); err != nil {
			return err
		}
	}

	unreported := *r.conflicts
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (txn.Decision[applyPlan], error) {
		d, err := s.decideApply(ctx, st, r.parts[0], false)
		*r.conflicts = unreported // an attempt that was not committed has reported nothing
		r.conflicts.WarnAll(d.Result.responses)
		if err == nil {
			d.Operation, err = r.operationOf(st, d)
		}
		return d, err
	})
	if err != nil {
		return err
	}
	if out.IsReplay { // a concurrent retry has made this step, and may have split the rest differently
		r.parts = nil
	} else {
		r.parts = r.parts[1:]
		s.Editor.RestartChangedDeadlines(ctx, out.Result.responses)
	}
	r.collect(out)
	return nil
}

// planParts validates and measures all remaining objects before the first of them changes.
func (r *applyRun) planParts(ctx context.Context, st *inventory.State) error {
	all, conflicts, err := r.service.validateApply(ctx, st, r.rest)
	if err != nil {
		return err
	}
	if r.rest.mutation.RequestID != "" {
		r.rest.resultBytes = all.storedSizes()
	}
	r.conflicts = conflicts
	r.parts, err = partition(st.Pools, r.rest, all.pools)
	return err
}

// collect keeps a step's responses, and removes their objects from the rest.
func (r *applyRun) collect(out txn.Outcome[applyPlan]) {
	r.responses = append(r.responses, out.Result.responses...)
	r.operation = out.Operation

	isDone := map[string]bool{}
	for _, m := range out.Result.responses {
		if m.GetSettings() != nil {
			r.rest.settings = nil
		}
		isDone[poolOf(m)] = true
	}
	r.rest.pools = slices.DeleteFunc(slices.Clone(r.rest.pools), func(w *edit.PoolRequest) bool { return isDone[w.Spec.Name] })
}

// poolOf returns the pool that a response is for, or "" for the settings.
func poolOf(m *pb.ApplyResponse) string { return api.ID(m.GetPool().GetPool().GetName()) }

// objects counts the pools and settings of a request.
func (a *applyRequest) objects() int {
	if a.settings == nil {
		return len(a.pools)
	}
	return len(a.pools) + 1
}

// storedApply is the stored result of a step. Its responses have hashes in place of secrets. They are in the wire format, because they
// share a transaction's size limit with the pools.
type storedApply struct {
	Responses [][]byte `json:"responses"`
}

// storedSizes returns the size of each pool's response in a storedApply.
func (p applyPlan) storedSizes() map[string]int {
	sizes := map[string]int{}
	for _, m := range p.responses {
		sizes[poolOf(m)] = base64.StdEncoding.EncodedLen(proto.Size(m))
	}
	return sizes
}

// MarshalJSON implements json.Marshaler.
func (p applyPlan) MarshalJSON() ([]byte, error) {
	var stored storedApply
	for _, m := range p.responses {
		data, err := proto.Marshal(m)
		if err != nil {
			return nil, err
		}
		stored.Responses = append(stored.Responses, data)
	}
	return json.Marshal(stored)
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *applyPlan) UnmarshalJSON(text []byte) error {
	var stored storedApply
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	for _, data := range stored.Responses {
		m := new(pb.ApplyResponse)
		if err := proto.Unmarshal(data, m); err != nil {
			return err
		}
		p.responses = append(p.responses, m)
	}
	return nil
}
