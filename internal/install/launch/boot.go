package launch

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/client"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// bootStep returns what the first of a container pool's booting droplets is doing, or "" if that is not known.
func (w *waiter) bootStep(ctx context.Context, p *pb.Pool) string {
	if p.GetStarting() == 0 || p.GetTemplate().GetContainer() == nil {
		return ""
	}
	list, _ := call(ctx, w.member, (*client.Client).ListDroplets, &pb.ListDropletsRequest{Parent: p.GetName()}) // the next round asks again
	for _, d := range list.GetDroplets() {
		if d.GetBootMessage() != "" {
			return d.GetHostname() + ": " + d.GetBootMessage()
		}
	}
	return ""
}

// showFirstCrash prints the log of a pool's first crash, while its droplets keep trying.
func (w *waiter) showFirstCrash(p *pb.Pool) {
	if f := p.GetStartFailure(); f.GetRetrying() && !slices.Contains(w.crashed, p.GetName()) {
		w.crashed = append(w.crashed, p.GetName())
		w.steps.ShowLog("pool "+poolID(p)+": "+f.GetMessage(), f.GetLog())
	}
}
