package ingress

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/model/prose"
)

// reportCutOff reports the nodes that cannot reach servers which others can.
func (p *pass) reportCutOff() {
	const mostPools = 5
	for _, name := range p.nodes.order {
		st := p.nodes.status(name)
		if len(st.Unreachable) == 0 {
			continue
		}
		what := "any server of pool " + prose.List(st.Unreachable, mostPools)
		fix := "check that it is in the droplets' VPC and that their firewall allows it"
		if m := p.State.Members.Get(name); m != nil && m.NoCloud {
			fix = "check its route to those servers, and that their firewall allows it"
		} else if st.IsCutOff {
			what = "any droplet"
		}
		p.condition("cut off "+name, EventCutOff, name, fmt.Sprintf("%s cannot reach %s, but other nodes can", name, what)).Fix = fix
	}
}
