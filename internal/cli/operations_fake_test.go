package cli

import (
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// inOneForm is a stream of one kind of work that goes out as operations. An error of the conversion ends it.
type inOneForm[M any] struct {
	grpc.ServerStream
	convert func(*M) (*doproxyv1.Operation, error)
}

func (s inOneForm[M]) Send(m *M) error {
	op, err := s.convert(m)
	if err := s.SendMsg(op); err != nil {
		return err
	}
	return err
}

// requested returns the last request of a type that fits, to be followed.
func requested[M proto.Message](f *fake, fits func(M) bool) M {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, call := range slices.Backward(f.calls) {
		if m, ok := call.(M); ok && fits(m) {
			return proto.CloneOf(m)
		}
	}
	var none M
	return none
}

func (f *fake) WatchOperation(req *doproxyv1.WatchOperationRequest, stream grpc.ServerStreamingServer[doproxyv1.Operation]) error {
	if err := f.begin(req); err != nil {
		return err
	}
	parts := strings.Split(strings.TrimPrefix(req.GetName(), "operations/"), ".")
	if parts[0] == "changes" {
		return f.watchChange(parts[1:], stream)
	}
	return f.watchNamed(parts, stream)
}

// watchNamed follows an operation that describes the present state. parts are those of its name.
func (f *fake) watchNamed(parts []string, stream grpc.ServerStreamingServer[doproxyv1.Operation]) error {
	switch last := parts[len(parts)-1]; {
	case last == api.OperationRestart:
		return f.watchRestart(stream)
	case parts[0] == api.SettingsName:
		return stream.Send(&doproxyv1.Operation{State: doproxyv1.Operation_STATE_SUCCEEDED})
	case parts[0] == "requests":
		if m := requested(f, func(m *doproxyv1.CreateDropletsRequest) bool { return m.GetRequestId() == last }); m != nil {
			m.NoWait = false
			return f.createDroplets(m, inOneForm[doproxyv1.CreateDropletsResponse]{stream, func(m *doproxyv1.CreateDropletsResponse) (*doproxyv1.Operation, error) {
				return api.CreateOperation(m.GetProgress()), nil
			}})
		}
		m := requested(f, func(m *doproxyv1.DeleteDropletsRequest) bool { return m.GetRequestId() == last })
		m.NoWait = false
		return f.deleteDroplets(m, inOneForm[doproxyv1.DeleteDropletsResponse]{stream, func(m *doproxyv1.DeleteDropletsResponse) (*doproxyv1.Operation, error) {
			return api.DeleteOperation(m.GetProgress()), nil
		}})
	case parts[0] == "nodes":
		m := requested(f, func(*doproxyv1.DrainNodeRequest) bool { return true })
		m.NoWait = false
		return f.drainNode(m, inOneForm[doproxyv1.DrainNodeResponse]{stream, func(m *doproxyv1.DrainNodeResponse) (*doproxyv1.Operation, error) {
			return api.DrainOperation(m, f.now()), nil
		}})
	case parts[0] == "reservedIps":
		m := requested(f, func(*doproxyv1.FailoverRequest) bool { return true })
		m.NoWait = false
		return f.failover(m, inOneForm[doproxyv1.FailoverResponse]{stream, func(m *doproxyv1.FailoverResponse) (*doproxyv1.Operation, error) {
			return api.FailoverOperation(m), nil
		}})
	case parts[0] == "pools" && parts[2] == api.OperationRollout:
		return f.rollout.watchRollout(nil, inOneForm[doproxyv1.WatchRolloutResponse]{stream, func(m *doproxyv1.WatchRolloutResponse) (*doproxyv1.Operation, error) {
			return api.RolloutOperation(m), api.RolloutStopped(m)
		}})
	}
	return f.watchDroplets(parts, stream)
}

// watchDroplets follows an adoption, or the size of a pool.
func (f *fake) watchDroplets(parts []string, stream grpc.ServerStreamingServer[doproxyv1.Operation]) error {
	for isFirst := true; ; isFirst = false {
		f.mu.Lock()
		var op *doproxyv1.Operation
		var err error
		if parts[0] == "droplets" {
			op = f.adoption()
		} else {
			op, err = f.size(parts[1])
		}
		changed := f.changed
		f.mu.Unlock()

		isDone := op.GetState() == doproxyv1.Operation_STATE_SUCCEEDED
		if isDone && isFirst && parts[0] == "pools" {
			op.Message = "" // nothing had to be waited for
		}
		if err := stream.Send(op); err != nil || isDone {
			return err
		}
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

// size is how a pool comes to its size. Under the lock.
func (f *fake) size(name string) (*doproxyv1.Operation, error) {
	pool, err := f.pool("pools/" + name)
	if err != nil {
		return nil, err
	}
	p := &doproxyv1.Progress{Pool: f.count(pool), Total: pool.GetDesired(), NodesLive: int32(len(f.nodes))}
	isKept := true
	for _, d := range f.droplets {
		if d.GetPool() != pool.GetName() {
			continue
		}
		isKept = isKept && d.GetProtected()
		p.Requested++
		p.Active += b2i(d.GetStatus() == "active")
		p.Healthy += b2i(d.GetPhase() == doproxyv1.Phase_PHASE_SERVING)
	}
	p.Serving = p.GetHealthy()
	p.Done = p.GetServing() == p.GetTotal() && p.GetRequested() == p.GetTotal() || pool.GetRebalanceTime() != nil && p.GetServing() >= p.GetTotal()
	if isKept && p.GetRequested() > p.GetTotal() {
		err = api.SurplusProtected(pool.GetName(), p.GetTotal(), p.GetRequested())
	}
	return api.SizeOperation(p), err
}

// adoption is how a rebuild gets its droplets. Under the lock.
func (f *fake) adoption() *doproxyv1.Operation {
	n := int32(len(f.droplets))
	return api.AdoptionOperation(f.expects, n, n, int(n) >= f.adopts)
}
