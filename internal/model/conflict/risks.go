package conflict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// A risk is a setting that loses data, exposes a service or has no effect, unless a line of the file accepts it. FindNewRisks has those
// that reject a request, and FindRisks those with which a pool keeps running.

// Request is a whole pool as a file or an API call asks for it.
type Request struct {
	// Pool is the record that the request would store.
	Pool *inventory.Pool
	// HasSize and HasMode report whether the request names what Pool has a default for: its size, even zero, and autoscaling.mode.
	HasSize, HasMode bool
	// SameAsSecret names the variables that have the value of their stored secret. That is how a secret moves to env without a gap.
	SameAsSecret []string
	// SQLiteSecrets names the new secrets whose values are those of a SQLite database.
	SQLiteSecrets []string
}

// FindRisks returns the risks of a pool in a state. It reads only Pools, Settings and SiteCertificates.
func FindRisks(st *inventory.State, p *inventory.Pool) []Conflict {
	return slices.Concat(findLocalData(p), findOpenPort(p), findPlainLogin(st, p), findOverriddenEnv(p, overriddenEnv(p)))
}

// FindNewRisks returns the risks that a request is the first to ask for. before is the stored state, and after has the whole change.
func FindNewRisks(before, after *inventory.State, r Request) (all []Conflict) {
	p, stored := r.Pool, before.Pools.Get(r.Pool.Name)
	switch {
	case stored == nil:
		all = slices.Concat(findVolumes(p), findMissingSize(r))
		stored = new(inventory.Pool)
	case stored.AwaitsSpec(): // it was rebuilt from its droplets, which already run this way
		return nil
	}

	if len(findLocalData(stored)) == 0 {
		all = append(all, findSQLite(p, r.SQLiteSecrets)...)
	}
	if !isOpen(before, p.Backend.TCPPort) && stored.Backend.TCPPort != p.Backend.TCPPort {
		all = append(all, findOpenPort(p)...)
	}
	// Both are judged by the new settings, so that a change of those alone is never rejected here.
	if len(findPlainLogin(after, stored)) == 0 {
		all = append(all, findPlainLogin(after, p)...)
	}
	return slices.Concat(all, findOverriddenEnv(p, newlyOverriddenEnv(stored, r)), findMissingMode(stored, r))
}

// findLocalData finds the data that a container keeps on its disk.
func findLocalData(p *inventory.Pool) []Conflict {
	return slices.Concat(findVolumes(p), findSQLite(p, nil))
}

// mustKeepData reports whether a pool has its own container, whose data may not be lost. A linked pool has that of its source.
func mustKeepData(p *inventory.Pool) bool {
	c := p.Template.Container
	return c != nil && c.From == "" && !p.EphemeralData
}

func lostData(p *inventory.Pool, field, what string) []Conflict {
	return []Conflict{{Pool: p.Name, Field: "template.container." + field, Value: what,
		Message: notKept + ". If this data may be lost, add `ephemeral_data: true` to the pool"}}
}

func findVolumes(p *inventory.Pool) []Conflict {
	if !mustKeepData(p) || p.Volumes == nil || p.Volumes.Digest != p.Template.Container.Digest {
		return nil
	}
	paths := lists.Map(p.Volumes.Paths, func(path string) string { return fmt.Sprintf("%q", path) })
	return lostData(p, "image", "the data in VOLUME "+strings.Join(paths, ", "))
}

// findSQLite finds a SQLite database among a pool's variables, or in the named secrets.
func findSQLite(p *inventory.Pool, secrets []string) []Conflict {
	if !mustKeepData(p) {
		return nil
	}
	for name, value := range lists.ByKey(p.Template.Container.Env) {
		if IsSQLite(value) {
			return lostData(p, "env", "the SQLite database of "+name)
		}
	}
	if len(secrets) > 0 {
		return lostData(p, "secrets", "the SQLite database of "+secrets[0])
	}
	return nil
}

// SQLiteAmong returns the sorted names of the secrets that name a SQLite database. It needs their values before they are encrypted.
func SQLiteAmong(secrets map[string]string) (names []string) {
	for name, value := range lists.ByKey(secrets) {
		if IsSQLite(value) {
			names = append(names, name)
		}
	}
	return names
}

func findMissingSize(r Request) []Conflict {
	p := r.Pool
	startsDroplets := p.Min > 0 || p.Autoscaling.ChangesSize()
	if r.HasSize || startsDroplets || p.Members != nil {
		return nil
	}
	return []Conflict{{Pool: p.Name, Field: "min", Value: "the default of 0", Message: "creates no droplets, so the pool would run " +
		"nothing: add `min: 1` or more. To start without droplets, add `min: 0`, or in the API set desired to 0"}}
}

func findOpenPort(p *inventory.Pool) []Conflict {
	if p.Backend.TCPPort == 0 || len(p.Backend.Access) > 0 {
		return nil
	}
	return []Conflict{{Pool: p.Name, Field: "backend.tcp_port", Value: fmt.Sprint("port ", p.Backend.TCPPort),
		Message: "admits every client that reaches the load balancers: add `access: [{allow: [NETWORK]}]` to backend, " +
			"or `access: [{allow: [0.0.0.0/0, \"::/0\"]}]` for a public service"}}
}

// isOpen reports whether some pool serves a TCP port without access rules. The port may move to another pool as it is.
func isOpen(st *inventory.State, port uint16) bool {
	for p := range st.Pools.Values() {
		if p.Backend.TCPPort == port && len(findOpenPort(p)) > 0 {
			return true
		}
	}
	return false
}

// findPlainLogin finds a pool that asks for a password over plain HTTP, where no setting says that this is intended.
func findPlainLogin(st *inventory.State, p *inventory.Pool) []Conflict {
	rule := slices.IndexFunc(p.Backend.Access, func(r inventory.AccessRule) bool { return len(r.BasicAuth) > 0 })
	if rule < 0 || p.Backend.HTTPSOnly || len(st.Settings.Ingress.TrustedProxies) > 0 {
		return nil
	}
	host, found := plainHost(st, p)
	if !found {
		return nil
	}

	at := " at " + host
	if host == "" {
		at = ""
		host = "HOST"
	}
	return []Conflict{{Pool: p.Name, Field: fmt.Sprintf("backend.access[%d].basic_auth", rule), Value: "the login" + at,
		Message: "takes passwords over plain HTTP while it has no certificate: add `https_only: true` to backend and use ingress.https, or " +
			"set ingress.trusted_proxies if TLS ends at a proxy. " +
			"To accept plain HTTP, add `https: {plain_http: [" + host + "]}` to ingress"}}
}

// plainHost returns a host of the pool that is neither redirected to HTTPS nor in plain_http. It is empty if the pool takes any host,
// and no such name could be its own. A certificate that is only ordered redirects nothing.
func plainHost(st *inventory.State, p *inventory.Pool) (host string, found bool) {
	https := st.Settings.Ingress.HTTPS
	certificates := hostcert.New(st, time.Time{}) // expiry is no conflict of settings
	isSettled := func(name string) bool {
		return https.KeepsPlainHTTP(name) || certificates.OfCluster(name).Current.Kind != hostcert.None
	}
	isOwn := func(name string) bool { return isSettled(name) && cmp.Or(certificates.Pool(name), p.Name) == p.Name }

	for _, claim := range routing.Claims(&p.PoolSpec) {
		host := inventory.CanonicalHost(claim.Host)
		switch {
		case host == "" || host == "*":
			if https == nil || !slices.ContainsFunc(slices.Concat(st.SiteNames(), https.PlainHTTP), isOwn) {
				return "", true
			}
		case slices.Contains(canonical(p.Backend.RedirectHosts), host):
		case !isSettled(host):
			return host, true
		}
	}
	return "", false
}

// overriddenEnv returns the variables that have no effect because a secret has the same name, sorted.
func overriddenEnv(p *inventory.Pool) (names []string) {
	c := p.Template.Container
	if c == nil || c.From != "" { // a linked pool's variables are those of its source
		return nil
	}
	for name := range lists.ByKey(c.Env) {
		if _, isSecret := c.Secrets[name]; isSecret {
			names = append(names, name)
		}
	}
	return names
}

// newlyOverriddenEnv returns the overridden variables to which the request gives a new value. A new secret may override an old one.
func newlyOverriddenEnv(stored *inventory.Pool, r Request) []string {
	var known map[string]string
	if c := stored.Template.Container; c != nil {
		known = c.Env
	}
	return slices.DeleteFunc(overriddenEnv(r.Pool), func(name string) bool {
		value, isKnown := known[name]
		isUnchanged := isKnown && value == r.Pool.Template.Container.Env[name]
		return isUnchanged || slices.Contains(r.SameAsSecret, name)
	})
}

func findOverriddenEnv(p *inventory.Pool, names []string) []Conflict {
	if len(names) == 0 {
		return nil
	}
	return []Conflict{{Pool: p.Name, Field: "template.container.env", Value: "a secret overrides " + strings.Join(names, ", ") + ",",
		Message: fmt.Sprintf("so env has no effect: keep only one of them. To move a secret to env without a gap, first apply env "+
			"with the secret's value, and then run `doproxy secret delete %s %s`",
			p.Name, strings.Join(names, " "))}}
}

// findMissingMode finds a metric that would only advise by default, unless the stored pool already advises with it.
func findMissingMode(stored *inventory.Pool, r Request) []Conflict {
	if r.HasMode {
		return nil
	}
	var known []string
	if a := stored.Autoscaling; a.IsActive() && !a.ChangesSize() {
		known = metricsOf(a)
	}
	added := slices.DeleteFunc(metricsOf(r.Pool.Autoscaling), func(metric string) bool { return slices.Contains(known, metric) })
	if len(added) == 0 {
		return nil
	}
	return []Conflict{{Pool: r.Pool.Name, Field: "autoscaling.mode", Value: "the metric " + added[0],
		Message: "scales nothing without a mode: add `mode: on` to autoscaling, or `mode: advise` to only see the recommended size"}}
}

// metricsOf names the metrics of a policy, which may be nil.
func metricsOf(a *inventory.Autoscaling) (names []string) {
	if a == nil {
		return nil
	}
	if a.RequestsPerSecond > 0 {
		names = append(names, "requests_per_second")
	}
	if a.Concurrency > 0 {
		names = append(names, "concurrency")
	}
	for _, m := range a.Metrics {
		names = append(names, m.Type)
	}
	return names
}
