package etcd

import (
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/roundrobin"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// balancerName is the gRPC balancer that sends a call to the member with the fewest calls since its last answer. The client's own
// takes the members in turn. It gives one that hangs every third call until gRPC closes the connection, more than 10 s later, and
// those may be all renewals of a lease.
const balancerName = "doproxy_fewest_unanswered"

//nolint:gochecknoinits // gRPC reads its list of balancers without a lock, and so takes new ones only now
func init() { balancer.Register(balancerBuilder{balancer.Get(roundrobin.Name)}) }

// balancerBuilder leaves the connections to round robin, and replaces its picker.
type balancerBuilder struct{ roundRobin balancer.Builder }

// Name implements balancer.Builder.
func (balancerBuilder) Name() string { return balancerName }

// Build implements balancer.Builder.
func (b balancerBuilder) Build(cc balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	return b.roundRobin.Build(pickingConn{cc}, options)
}

type pickingConn struct{ balancer.ClientConn }

// UpdateState implements balancer.ClientConn.
func (c pickingConn) UpdateState(state balancer.State) {
	state.Picker = newPicker(state.Picker)
	c.ClientConn.UpdateState(state)
}

// noLeaderPenalty is how long a member without a leader is the last choice. It is short, because an election affects healthy members.
const noLeaderPenalty = 10 * noLeaderPause

type picker struct {
	mu         sync.Mutex
	inTurn     balancer.Picker
	unanswered map[balancer.SubConn]int
	timeouts   map[balancer.SubConn]int // the unanswered calls that reached their deadline
	noLeaderAt map[balancer.SubConn]time.Time
}

func newPicker(inTurn balancer.Picker) *picker {
	return &picker{
		inTurn: inTurn, unanswered: map[balancer.SubConn]int{}, timeouts: map[balancer.SubConn]int{},
		noLeaderAt: map[balancer.SubConn]time.Time{},
	}
}

func (p *picker) lacksLeader(m balancer.SubConn) bool {
	return time.Since(p.noLeaderAt[m]) < noLeaderPenalty
}

// isBetter compares timeouts before calls, because a member that is only busy has unanswered calls too.
func (p *picker) isBetter(a, b balancer.SubConn) bool {
	if p.lacksLeader(a) != p.lacksLeader(b) {
		return p.lacksLeader(b)
	}
	if p.timeouts[a] != p.timeouts[b] {
		return p.timeouts[a] < p.timeouts[b]
	}
	return p.unanswered[a] < p.unanswered[b]
}

// Pick implements balancer.Picker. It goes round until it meets the first member again, so that the next call begins with the second.
func (p *picker) Pick(call balancer.PickInfo) (balancer.PickResult, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, err := p.inTurn.Pick(call)
	if err != nil {
		return first, err
	}
	best := first
	for {
		next, err := p.inTurn.Pick(call)
		if err != nil || next.SubConn == first.SubConn {
			break
		}
		if p.isBetter(next.SubConn, best.SubConn) {
			best = next
		}
	}
	// A watch counts when it ends, which is when its member has become silent.
	member, isWatch := best.SubConn, call.FullMethodName == etcdserverpb.Watch_Watch_FullMethodName
	if !isWatch {
		p.unanswered[member]++
	}
	best.Done = func(done balancer.DoneInfo) {
		p.mu.Lock()
		defer p.mu.Unlock()
		switch {
		case hasNoLeader(done.Err):
			p.noLeaderAt[member] = time.Now()
			p.unanswered[member] = 1 // idle members stay ahead of it after the penalty
		case isWatch:
			p.unanswered[member]++
		case done.BytesReceived:
			delete(p.unanswered, member)
			delete(p.timeouts, member)
		case status.Code(done.Err) == codes.DeadlineExceeded:
			p.timeouts[member]++
		}
	}
	return best, nil
}
