package routeservice

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// addOutcomes adds what happens to a request after routing. In a split, it does so for each pool, unless all get the same response.
func (e *explanation) addOutcomes(t *treatment.Treatment) {
	if !t.IsSplit || haveSameResponse(t.Outcomes) {
		o := &t.Outcomes[0]
		e.addOutcome("", t.Owner, o)
		e.res.Status = statusOf(o)
		if o.Response == nil && !e.hasServingDroplet(o.Pool) {
			e.respondf(http.StatusServiceUnavailable, "the pool has no serving droplet")
		}
		return
	}

	e.notef("splits clients between the healthy pools of %s (backend.split)", t.Owner.SplitWeights())
	var statuses []int32
	for i := range t.Outcomes {
		o := &t.Outcomes[i]
		e.addOutcome(fmt.Sprintf("in pool %s (%d%%): ", o.Pool.Name, o.Percent), t.Owner, o)
		if o.Percent > 0 {
			statuses = append(statuses, statusOf(o))
		}
	}
	if len(slices.Compact(statuses)) == 1 {
		e.res.Status = statuses[0]
	}
}

func haveSameResponse(outcomes []treatment.Outcome) bool {
	first := outcomes[0].Response
	return first != nil && !slices.ContainsFunc(outcomes, func(o treatment.Outcome) bool { return o.Response == nil || *o.Response != *first })
}

// statusOf returns 0 for a request that is forwarded.
func statusOf(o *treatment.Outcome) int32 {
	if o.Response == nil {
		return 0
	}
	return int32(o.Response.Status)
}

func (e *explanation) hasServingDroplet(p *inventory.Pool) bool {
	return slices.ContainsFunc(e.st.PoolServers(p.Name), func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving })
}

// addOutcome adds one reason for each setting that has an effect, after a prefix.
func (e *explanation) addOutcome(prefix string, owner *inventory.Pool, o *treatment.Outcome) {
	section := func(s treatment.Source) string {
		if prefix == "" && s.Pool == owner.Name {
			return s.Section
		}
		return s.Section + " of pool " + s.Pool
	}

	if o.Response == nil || o.Response.Kind > treatment.NoRoute {
		for _, rule := range o.Access {
			e.notef("%sthe client must pass %s", prefix, section(rule.Source))
		}
	}
	for _, group := range groupEffects(o) {
		e.notef("%sgets %s (%s)", prefix, strings.Join(group.effects, "; "), section(group.source))
	}

	if o.Response != nil {
		if text := describeResponse(o.Response, section); text != "" {
			e.notef("%s%s", prefix, text)
		}
		return
	}
	if o.ForwardedPath != cmp.Or(e.url.RawPath, e.url.EscapedPath(), "/") {
		e.notef("%sthe path is rewritten to %q", prefix, o.ForwardedPath)
	}
	if prefix != "" {
		e.notef("%sis forwarded", prefix)
	}
}

func describeResponse(r *treatment.Response, section func(treatment.Source) string) string {
	location, _ := url.Parse(r.Location)
	location = cmp.Or(location, new(url.URL))
	switch r.Kind {
	case treatment.Challenge:
		return "the load balancer responds to this ACME challenge itself (ingress.https)"
	case treatment.HTTPSRedirect:
		return "redirects to HTTPS on " + location.Host
	case treatment.HostRedirect:
		return "redirects to " + location.Host
	case treatment.Preflight:
		return fmt.Sprintf("the load balancer responds to this CORS preflight itself (%s)", section(r.Source))
	case treatment.Denied:
		return fmt.Sprintf("is denied (%s)", section(r.Source))
	case treatment.Redirect:
		return fmt.Sprintf("redirects to %s (%s)", r.Location, section(r.Source))
	case treatment.FixedResponse:
		return fmt.Sprintf("the load balancer responds itself with %d (%s)", r.Status, section(r.Source))
	case treatment.BadRewrite:
		return `the path cannot be rewritten, because it has ".." or disguises the prefix`
	case treatment.Maintenance:
		return "the pool is in maintenance, except for clients in backend.maintenance.allow"
	default: // the reasons of the routing say why
		return ""
	}
}

// effectGroup has what one section of a pool does to a request.
type effectGroup struct {
	source  treatment.Source // without a key
	effects []string
}

// groupEffects names headers without their values, which may be secret.
func groupEffects(o *treatment.Outcome) (groups []effectGroup) {
	add := func(s treatment.Source, effect string) {
		if s.Pool == "" {
			return
		}
		s.Key = ""
		i := slices.IndexFunc(groups, func(g effectGroup) bool { return g.source == s })
		if i < 0 {
			i = len(groups)
			groups = append(groups, effectGroup{source: s})
		}
		if !slices.Contains(groups[i].effects, effect) {
			groups[i].effects = append(groups[i].effects, effect)
		}
	}

	for _, limit := range o.Limits {
		add(limit.Source, "a rate limit of "+limit.Value.String())
	}
	for _, limit := range []treatment.Option[int]{o.MaxRequests, o.MaxBodyMiB} {
		add(limit.Source, fmt.Sprint(limit.Key, " ", limit.Value))
	}
	for _, timeout := range []treatment.Option[time.Duration]{o.Timeout, o.ClientTimeout, o.WebSocketTimeout} {
		add(timeout.Source, fmt.Sprint(timeout.Key, " ", timeout.Value))
	}
	if o.CORS.Value != nil {
		add(o.CORS.Source, "CORS for "+strings.Join(o.CORS.Value.AllowOrigins, ", "))
	}
	for _, change := range slices.Concat(o.RequestHeaders, o.ResponseHeaders) {
		if change.Source != o.CORS.Source {
			add(change.Source, strings.Replace(change.Key, ".", " ", 1))
		}
	}
	return groups
}
