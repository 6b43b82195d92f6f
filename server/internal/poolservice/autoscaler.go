package poolservice

import (
	"context"
	"maps"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

const (
	// samplesEvery is the polling interval for samples, which do not wake the mirror's subscribers.
	samplesEvery = 500 * time.Millisecond
	// sampleLife is how old a node's last sample may be until it counts as missing.
	sampleLife = 10 * time.Second
)

// GetAutoscaler implements pb.PoolServiceServer.
func (s *Service) GetAutoscaler(_ context.Context, req *pb.GetAutoscalerRequest) (*pb.Autoscaler, error) {
	name, err := api.ParseAutoscaler("name", req.GetName())
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, err := s.autoscaledPool(st, name)
	if err != nil {
		return nil, err
	}
	m := api.AutoscalerToProto(p, st.Autoscalers.Get(name), time.Now())
	for _, n := range st.SortedNodes() {
		if sample, ok := sampleOf(st, n.Name, name); ok {
			m.Samples = append(m.Samples, api.LoadSampleToProto(n.Name, &sample))
		}
	}
	return m, nil
}

// autoscaledPool finds a pool that has an active autoscaler.
func (s *Service) autoscaledPool(st *inventory.State, name string) (*inventory.Pool, error) {
	p, err := s.Store.FindManagedPool(st, name, "")
	if err != nil {
		return nil, err
	}
	if !p.Autoscaling.IsActive() {
		return nil, noAutoscaler(p, "computes its size")
	}
	return p, nil
}

func sampleOf(st *inventory.State, node, pool string) (sample inventory.PoolSample, ok bool) {
	if all := st.Samples.Get(node); all != nil {
		sample, ok = all.Pools[pool]
	}
	return sample, ok
}

// WatchSamples implements pb.PoolServiceServer.
func (s *Service) WatchSamples(req *pb.WatchSamplesRequest, stream grpc.ServerStreamingServer[pb.WatchSamplesResponse]) error {
	name, err := api.ParseAutoscaler("name", req.GetName())
	if err != nil {
		return err
	}
	tick := time.NewTicker(samplesEvery)
	defer tick.Stop()
	w := sampleWatch{pool: name, begun: time.Now(), seen: map[string]seenSample{}}
	for {
		st, err := s.Store.State()
		if err != nil {
			return err
		}
		if _, err := s.autoscaledPool(st, name); err != nil {
			return err
		}
		if m := w.next(st, time.Now()); m != nil {
			if err := stream.Send(m); err != nil {
				return err
			}
		}
		select {
		case <-tick.C:
		case <-stream.Context().Done():
			return stream.Context().Err()
		case <-s.Store.Stopping:
			return apierror.ErrShuttingDown
		}
	}
}

// sampleWatch tracks which samples a stream has sent.
type sampleWatch struct {
	pool  string
	begun time.Time
	seen  map[string]seenSample // by node
	// missing has the nodes that were last reported as missing.
	missing map[string]bool
}

type seenSample struct {
	time time.Time // the node's clock
	at   time.Time // this node's clock, on arrival
}

// next returns the changes since the last call, or nil.
func (w *sampleWatch) next(st *inventory.State, now time.Time) *pb.WatchSamplesResponse {
	m := new(pb.WatchSamplesResponse)
	missing := map[string]bool{}
	for _, n := range st.SortedNodes() {
		last, isKnown := w.seen[n.Name]
		if sample, ok := sampleOf(st, n.Name, w.pool); ok && (!isKnown || !sample.Time.Equal(last.time)) {
			w.seen[n.Name] = seenSample{sample.Time, now}
			m.Samples = append(m.Samples, api.LoadSampleToProto(n.Name, &sample))
			continue
		}
		if !isKnown {
			last.at = w.begun
		}
		if now.Sub(last.at) > sampleLife {
			missing[n.Name] = true
			m.MissingNodes = append(m.MissingNodes, api.NodeName(n.Name))
		}
	}
	isNews := len(m.Samples) > 0 || !maps.Equal(missing, w.missing)
	w.missing = missing
	if !isNews {
		return nil
	}
	return m
}
