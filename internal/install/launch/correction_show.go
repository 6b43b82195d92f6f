package launch

import (
	"cmp"
	"fmt"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/output"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// explainFile says which parts of the file an existing cluster does not get, and warns of the others as apply does.
func (pl *planner) explainFile(p *plan) {
	if !pl.mayCorrect(p) {
		if !pl.isNew && (len(pl.shared.Pools) > 0 || pl.shared.HasSettings()) {
			pl.console.Noticef("the cluster already exists and keeps its pools and settings: to change them, run `doproxy apply -f %s`", pl.file)
		}
		return
	}

	c := pl.correction
	if pl.shared.HasSettings() {
		pl.console.Noticef("the cluster keeps its settings, such as limits and ingress: to change them, run `%s`", pl.applyCommand())
	}
	if len(c.requests) > 0 && len(c.changes) == 0 && !c.retries {
		pl.console.Noticef("this run applies no change from %s, so an earlier failure may be shown again", pl.file)
	}
	for _, message := range c.skipped {
		pl.console.Warnf("%s", message)
	}
	for _, result := range c.changes {
		pool := output.Sanitized(result.GetPool())
		for _, note := range result.GetNotes() {
			pl.console.Noticef("pool %s: %s", poolID(pool), output.Sanitize(note))
		}
		for _, warning := range pool.GetWarnings() {
			pl.console.Warnf("pool %s: %s", poolID(pool), output.JoinColon(warning.GetField(), warning.GetMessage()))
		}
	}
}

// showCorrection shows the changes to the pools, and what those pools then cost.
func (pl *planner) showCorrection(p *plan) {
	c := pl.correction
	if len(c.changes) == 0 {
		return
	}
	pl.console.Printf("To be corrected from %s:\n", pl.file)
	for _, result := range c.changes {
		for _, field := range output.Sanitized(result).GetChanges() {
			pl.console.Printf("  pool %s: %s\n", poolID(result.GetPool()), api.DescribeChanges([]*pb.FieldChange{field}))
		}
	}

	droplets := c.asSpec().wantedDroplets()
	least, most := c.price(p.sizes)
	_, monthly := c.price(p.monthlySizes)
	price := cli.Cost(most, monthly)
	if most == 0 && droplets > 0 {
		price = "not known"
	} else if least < most {
		price = "up to " + price
	}
	pl.console.Printf("With %s, the price of the corrected pools is %s.\n", counted(droplets, "droplet"), price)
}

// commandPrefix begins a command for this cluster, which need not be that of the current context.
func (in *invocation) commandPrefix() string { return "doproxy --context " + in.cluster }

func (in *invocation) applyCommand() string {
	return fmt.Sprintf("%s apply -f %s", in.commandPrefix(), cmp.Or(in.file, "FILE"))
}
