package conflict

import (
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

// checkMonitoring finds a metric that needs DigitalOcean's agent. It is not fatal, because user data can install the agent.
func (f *finder) checkMonitoring(p *inventory.Pool) {
	if p.Autoscaling == nil || p.Template.Monitoring {
		return
	}
	for _, m := range p.Autoscaling.Metrics {
		if m.Type != inventory.MetricPrometheus {
			f.warnf(p.Name, "template.monitoring", "the monitoring agent", "is off, so DigitalOcean reports no %s metric, and a missing "+
				"metric blocks scale-in: set template.monitoring to true", m.Type)
			return
		}
	}
}

var ecrHost = lazyregexp.New(`^\d{12}\.dkr[.-]ecr|^public\.ecr\.aws$`)

// checkRegistry finds a registry that has no lasting passwords.
func (f *finder) checkRegistry(p *inventory.Pool) {
	if c := p.Template.Container; c != nil && c.Credentials() != nil && ecrHost.MatchString(c.Reference().Host) {
		f.warnf(p.Name, "template.container.registry", "an Amazon ECR password", "expires after 12 hours, and then the pool cannot "+
			"scale up or heal: deploy a new password on a schedule, or use another registry")
	}
}
