package inventory

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/doproxy/doproxy/inventory/schema"
)

// The methods here have the rules of settings that no tag can say, because fields depend on each other. See schema.Checker.

// violations collects what is wrong with a struct.
type violations []Violation

func (all *violations) check(ok bool, field string, value any, fix string) {
	if !ok {
		*all = append(*all, Violation{Field: field, Value: value, Fix: fix})
	}
}

// Violations implements schema.Checker.
func (s *PoolSpec) Violations() []Violation {
	var all violations
	all.check(s.Min <= s.Max || s.Max < 1, "min", s.Min, fmt.Sprintf("must not be above max, which is %d: lower min or raise max", s.Max))
	if a := s.Autoscaling; a != nil {
		all.check(a.IdleTimeout == 0 || s.Min == 0, "autoscaling.idle_timeout", time.Duration(a.IdleTimeout),
			fmt.Sprintf("has no effect while the pool's min is %d: set min to 0, or remove it", s.Min))
	}
	if s.Members != nil {
		all.checkMembers(s)
	}
	if s.Backend.TCPPort != 0 {
		all.checkTCPPool(s)
	}
	if s.Worker {
		all.checkWorker(s)
	}
	if s.Template.Container != nil {
		all.checkContainer(s)
		all.checkContainerHost(s)
	}
	if x := RemoteViolation(&s.Template, &s.Backend); x != nil && s.Template.Container == nil {
		all.check(false, "backend."+x.Field, x.Value, x.Fix)
	}
	return all
}

// ownPorts are taken on load balancers as they are installed.
var ownPorts = map[uint16]string{
	22: "SSH", 80: "HTTP", 443: "HTTPS", 7475: "doproxy's API", 7476: "doproxy's metrics", 7477: "doproxy's store",
	8404: "HAProxy's statistics",
}

// checkTCPPool refuses what needs HTTP.
func (all *violations) checkTCPPool(s *PoolSpec) {
	const fix = "applies only to HTTP pools: remove it, or backend.tcp_port"
	b := &s.Backend
	all.checkTCPOptions(b, fix)
	user := ownPorts[b.TCPPort]
	all.check(user == "", "backend.tcp_port", b.TCPPort, "is used by "+user+" on load balancers: choose another")
	all.check(s.Rollout == nil || s.Rollout.Canary == nil, "rollout.canary", "", fix)
	all.check(len(s.Rollout.checks()) == 0, "rollout.checks", "", fix)
	if a := s.Autoscaling; a != nil {
		all.check(a.RequestsPerSecond == 0, "autoscaling.requests_per_second", a.RequestsPerSecond, fix+"; concurrency counts connections")
	}
	all.check(!s.StartsOnDemand(), "min", s.Min, "must be 1 or more with backend.tcp_port: only HTTP requests can scale a pool up from zero")
}

const (
	maxUserData = 64 << 10 // DigitalOcean API v2, POST /v2/droplets, "user_data": 64 KiB
	// maxAllUserData bounds that of a template with its variants. A change of the template writes it three times in one
	// transaction of the store, which takes 1.5 MiB.
	maxAllUserData = 2 * maxUserData
)

// slugs are the fields of a template, and of its variants, that each droplet needs.
var slugs = []struct {
	name, example string
	of            func(region, size, image string) string
}{
	{"region", "nyc3", func(region, _, _ string) string { return region }},
	{"size", "s-1vcpu-1gb", func(_, size, _ string) string { return size }},
	{"image", "ubuntu-24-04-x64, or the decimal id of a private image", func(_, _, image string) string { return image }},
}

// Violations implements schema.Checker.
func (t *Template) Violations() []Violation {
	var all violations
	for _, f := range slugs {
		own := f.of(t.Region, t.Size, t.Image)
		lacks := func(v Variant) bool { return f.of(v.Region, v.Size, v.Image) == "" }
		switch first := slices.IndexFunc(t.Variants, lacks); {
		case own != "":
		case t.Container != nil && (f.name != "region" || len(t.Variants) == 0): // has a default
		case !slices.ContainsFunc(t.Variants, func(v Variant) bool { return !lacks(v) }):
			all.check(false, f.name, "", "must be one of DigitalOcean's slugs, such as "+f.example)
		case first >= 0:
			all.check(false, fmt.Sprintf("variants[%d].%s", first, f.name), "",
				"is missing here and in template."+f.name+": set one of them, for example to "+f.example)
		}
	}
	all.checkUserData("", t.UserData, t.UserDataSource)
	if len(t.Variants) > 0 {
		all.checkVariants(t)
	}
	return all
}

// checkUserData keeps the text itself out of errors: it may hold secrets.
func (all *violations) checkUserData(prefix, data string, source UserDataSource) {
	all.check(len(data) <= maxUserData, prefix+"user_data", fmt.Sprintf("%d bytes", len(data)), "is too long: at most 64 KiB")
	all.check(utf8.ValidString(data) && !strings.ContainsRune(data, 0), prefix+"user_data", "",
		"must be plain text, as DigitalOcean requires: decompress gzip, or send it as a MIME message (Content-Type: application/gzip, in "+
			"base64)")
	all.check(data == "" || source == "", prefix+"user_data_source", string(source), "cannot be combined with user_data: keep one of them")
}

func (all *violations) checkVariants(t *Template) {
	has := slices.IndexFunc(t.Variants, func(v Variant) bool { return v.Capacity != 0 })
	for i := range t.Variants {
		v, at := &t.Variants[i], fmt.Sprintf("variants[%d].", i)
		all.checkUserData(at, v.UserData, v.UserDataSource)
		all.check(has < 0 || v.Capacity != 0, at+"capacity", "", // the units would differ
			fmt.Sprintf("is missing, but variants[%d] has one: set a capacity on all variants, or on none", has))
	}
	all.checkDistinct(t)
	if x := t.UserDataViolation(); x != nil {
		*all = append(*all, *x)
	}
	isUsed := slices.ContainsFunc(t.Variants, func(v Variant) bool { return cmp.Or(v.Region, t.Region) == t.Region })
	all.check(t.VPC == "" || t.Region != "" && isUsed, "vpc", t.VPC,
		"is unused because no variant is in the template's region: set a VPC on each variant, or omit it")
}

// UserDataViolation returns that all user data of the template is too much together, or nil.
func (t *Template) UserDataViolation() *Violation {
	size := t.UserDataSize()
	if len(t.Variants) == 0 || size <= maxAllUserData {
		return nil
	}
	return &Violation{Field: "variants", Value: fmt.Sprintf("%d bytes of user data", size), Fix: fmt.Sprintf(
		"exceed the limit of %d KiB for a template and its variants: have the user data download large files, or use user_data_source",
		maxAllUserData>>10)}
}

// checkDistinct refuses variants of which two are alike, by their names or by their droplets.
func (all *violations) checkDistinct(t *Template) {
	named := *t
	named.Variants = slices.Clone(t.Variants)
	named.NameVariants()
	resolved := named.Resolve()
	droplets := func(v Variant) Variant {
		return Variant{Region: v.Region, Size: v.Size, Image: v.Image, VPC: v.VPC, UserData: v.UserData, UserDataSource: v.UserDataSource}
	}
	for i := range resolved {
		at := fmt.Sprintf("variants[%d]", i)
		alike := func(v Variant) bool { return droplets(v) == droplets(resolved[i]) }
		sameName := func(v Variant) bool { return v.Name == resolved[i].Name }
		if j := slices.IndexFunc(resolved[:i], alike); j >= 0 {
			all.check(false, at, resolved[i].Name, fmt.Sprintf("is a duplicate of variants[%d]: remove one of them", j))
		} else if j := slices.IndexFunc(resolved[:i], sameName); j >= 0 {
			all.check(false, at+".name", resolved[i].Name, fmt.Sprintf("is also the name of variants[%d] (the default name is region and "+
				"size): give each variant a unique name", j))
		}
	}
}

// Violations implements schema.Checker.
func (b *Backend) Violations() []Violation {
	var all violations
	hasName := len(b.Hosts) > 0 && !strings.HasPrefix(b.Hosts[0], "*")
	all.check(len(b.RedirectHosts) == 0 || hasName, "redirect_hosts", strings.Join(b.RedirectHosts, ", "),
		"redirect to the first entry of hosts, which must not be a wildcard: list the target host first")
	all.check(!b.HealthPlaintext || b.TLS == nil || b.HealthPort != 0, "health_plaintext", true,
		"needs a port without TLS: set health_port")
	all.checkSplit(b)
	all.checkHTTPOptions(b)
	i := slices.Index(b.Hosts, "*")
	all.check(i < 0 || len(b.Hosts) == 1, fmt.Sprintf("hosts[%d]", i), "*", "matches every host: remove the other entries, or omit hosts")
	all.checkRoutes(b.Routes)
	return all
}

// Violations implements schema.Checker.
func (t *BackendTLS) Violations() []Violation {
	var all violations
	if t.AcceptAny {
		all.check(!t.SystemCA, "system_ca", true, "is not used with accept_any: remove one of the two")
		all.check(t.CA == "", "ca", fmt.Sprintf("%d bytes", len(t.CA)), "is not used with accept_any: remove one of the two")
		return all
	}
	all.check(t.ServerName != "", "server_name", "", serverNameFix)
	if t.SystemCA {
		all.check(t.CA == "", "ca", fmt.Sprintf("%d bytes", len(t.CA)), "is not used with system_ca: remove one of the two")
	} else if err := CheckCA(t.CA); err != nil {
		all.check(false, "ca", fmt.Sprintf("%d bytes", len(t.CA)), err.Error()+"; for a public CA, set system_ca instead")
	}
	return all
}

// Violations implements schema.Checker.
func (a *Autoscaling) Violations() []Violation {
	var all violations
	hasMeasure := a.RequestsPerSecond != 0 || a.Concurrency != 0 || len(a.Metrics)+len(a.Schedules) > 0
	all.check(!a.ChangesSize() || hasMeasure, "requests_per_second", "",
		"is missing: set the requests per second that one droplet can handle, or concurrency, metrics or schedules; or set mode to advise")
	seen := map[string]bool{}
	for i, s := range a.Schedules {
		all.check(!seen[s.Name], fmt.Sprintf("schedules[%d].name", i), s.Name, "is the name of two schedules: rename one")
		seen[s.Name] = true
	}
	return all
}

// Violations implements schema.Checker.
func (m *ScalingMetric) Violations() []Violation {
	var all violations
	if m.Type != MetricPrometheus {
		all.check(m.URL == "", "url", m.URL, "is only for the type prometheus: remove it")
		all.check(m.Query == "", "query", m.Query, "is only for the type prometheus: remove it")
		return all
	}
	u, err := url.Parse(m.URL)
	all.check(err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "", "url", m.URL,
		"must be the address of a Prometheus server, such as http://10.0.0.9:9090")
	all.check(strings.TrimSpace(m.Query) != "" && len(m.Query) <= 4096, "query", m.Query,
		"must be a query of at most 4096 bytes whose result is one number, such as sum(rabbitmq_queue_messages)")
	return all
}

// Violations implements schema.Checker.
func (s *ScalingStep) Violations() []Violation {
	var all violations
	all.check(s.Add != 0 || s.AddPercent != 0, "add", s.Add, "has no effect: set add or add_percent")
	all.check(s.Add == 0 || s.AddPercent == 0, "add_percent", s.AddPercent, "cannot be combined with add: remove one of them")
	return all
}

// Violations implements schema.Checker.
func (s *ScalingSchedule) Violations() []Violation {
	var all violations
	hasBound := s.Min != 0 || s.Max != 0
	all.check(hasBound || s.Desired != nil, "min", s.Min, "has no effect: set min, max or desired")
	if hasBound && s.Desired != nil {
		all.check(false, "desired", *s.Desired, "cannot be combined with min or max: remove it or them")
	}
	all.check(s.Max == 0 || s.Min <= s.Max, "min", s.Min, fmt.Sprintf("must not be above max, which is %d", s.Max))
	return all
}

// Violations implements schema.Checker.
func (r *RolloutPolicy) Violations() []Violation {
	var all violations
	with := r.WithDefaults()
	all.check(with.MaxSurge.N > 0 || with.MaxUnavailable.N > 0, "max_surge", with.MaxSurge.String(),
		"blocks all replacements while max_unavailable is also 0: raise one of them")
	all.checkAfter("healthy_deadline", r.HealthyDeadline, with.HealthyDeadline, "min_healthy_time", with.MinHealthyTime)
	all.checkDistinctPaths(r.checks())
	return all
}

// Violations implements schema.Checker.
func (c *Canary) Violations() []Violation {
	var all violations
	with := schema.WithDefaults(*c)
	all.check(c.Droplets.N > 0, "droplets", c.Droplets.String(), "leaves no canary to analyze: use 1 or more, or remove canary")
	all.check(!c.Droplets.IsPercent || c.Droplets.N < 100, "droplets", c.Droplets.String(),
		"leaves no old droplets to compare with: use less than 100%")
	all.checkAfter("deadline", c.Deadline, with.Deadline, "duration", with.Duration)
	return all
}

// checkAfter refuses a time that is over before another one is. given is the value as written, which may be unset.
func (all *violations) checkAfter(field string, given, value Duration, other string, least Duration) {
	fix := fmt.Sprintf("must be longer than %s, which is %s", other, schema.Duration(time.Duration(least)))
	if given == 0 {
		fix += ": set it, or shorten " + other
	}
	all.check(value > least, field, time.Duration(value), fix)
}

// Violations implements schema.Checker.
func (i *Ingress) Violations() []Violation {
	var all violations
	seen := map[string]bool{}
	for n, name := range i.DNS {
		if name.Name == "" {
			continue
		}
		at, fqdn := fmt.Sprintf("dns[%d].name", n), name.FQDN() // a.b in c is b.c's a: one name, whichever domain it is said to be in
		all.check(len(fqdn) <= maxFQDN, at, name.Name, fmt.Sprintf("is too long: the whole name has at most %d characters", maxFQDN))
		all.check(!seen[fqdn], at, name.Name, "expands to "+fqdn+", which is a duplicate: remove one")
		seen[fqdn] = true
	}
	return all
}
