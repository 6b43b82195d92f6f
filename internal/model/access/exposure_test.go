package access

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// stateOf returns the pools p0, p1 and so on for backends that are separated by "|".
func stateOf(t *testing.T, backends string) *inventory.State {
	st := &inventory.State{Settings: new(inventory.Settings)}
	expand := strings.NewReplacer("HOST", `"hosts":["a.test"]`, "PASSWORD", `"basic_auth":{"a":"x"}`, "OFFICE", `"allow":["10.0.0.0/8"]`)
	for i, text := range strings.Split(expand.Replace(backends), "|") {
		p := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: fmt.Sprint("p", i)}}
		if err := json.Unmarshal([]byte("{"+text+"}"), &p.Backend); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		st.Pools.Set(p.Name, p)
	}
	return st
}

func exposed(before, after *inventory.State) string {
	var subjects []string
	for _, e := range Exposures(before, after) {
		subjects = append(subjects, e.Subject())
	}
	return strings.Join(subjects, "; ")
}

func TestExposures(t *testing.T) {
	const (
		locked = `HOST,"access":[{PASSWORD}]`
		admin  = `HOST,"access":[{"path":"/admin",OFFICE}]`
		target = `|"target_only":true,"access":[{"path":"/admin",PASSWORD}]`
		denied = `HOST,"rules":[{"path":"/api/internal","deny":true}]`
		split  = `HOST,"split":[{"pool":"p1","weight":100}`
	)
	for name, c := range map[string]struct{ before, after, want string }{
		"a removed denial":        {denied, "HOST", "a.test/api/internal"},
		"a denied path moves":     {denied, denied + `|HOST,"paths":["/api"]`, "a.test/api/internal"},
		"a denial becomes a 404":  {denied, `HOST,"rules":[{"path":"/api","respond":{"status":404}}]`, ""},
		"a denial needs a login":  {denied, locked, ""},
		"a denied method":         {`HOST,"rules":[{"match":{"methods":["PUT"]},"deny":true}]`, "HOST", "PUT a.test/"},
		"a denied exact path":     {`HOST,"rules":[{"path":"/a","exact":true,"deny":true}]`, "HOST", "a.test/a [exact]"},
		"a denial on one host":    {`"hosts":["a.test","b.test"],"rules":[{"host":"b.test","deny":true}]`, `"hosts":["a.test","b.test"]`, "b.test/"},
		"a crawler is let in":     {`HOST,"rules":[{"match":{"headers":{"User-Agent":"bot"}},"deny":true}]`, "HOST", ""},
		"a new pool":              {locked, locked + `|HOST,"paths":["/api"]`, "a.test/api"},
		"a new protected pool":    {locked, locked + `|"paths":["/api"],` + locked, ""},
		"a new host":              {locked, locked + `|"hosts":["b.test"]`, ""},
		"a public path moves":     {admin, admin + `|HOST,"paths":["/api"]`, ""},
		"another case":            {admin, admin + `|HOST,"paths":["/Admin"]`, "a.test/Admin"},
		"a host of a wildcard":    {`"hosts":["*.test"],"access":[{"path":"/admin",OFFICE}]`, `"hosts":["b.example"]|HOST`, "a.test/admin"},
		"left to the catch-all":   {"|" + admin, "", "a.test/admin"},
		"left to no pool":         {locked, `"hosts":["b.test"]`, ""},
		"a removed rule":          {locked, "HOST", "a.test/"},
		"a narrower rule":         {locked, admin, "a.test/"},
		"a wider rule":            {admin, locked, ""},
		"an exempt path":          {locked, `HOST,"access":[{PASSWORD,"except":["/hook"]}]`, "a.test/hook"},
		"office or password":      {locked, `HOST,"access":[{PASSWORD,OFFICE,"satisfy":"any"}]`, ""},
		"IPv6 or password":        {locked, `HOST,"access":[{PASSWORD,"allow":["::/0"],"satisfy":"any"}]`, "a.test/"},
		"only Cloudflare":         {locked, `HOST,"access":[{"allow":["cloudflare"]}]`, "a.test/"},
		"around Cloudflare":       {`HOST,"access":[{"allow":["cloudflare"]}]`, "HOST", "a.test/"},
		"a removed block list":    {`HOST,"access":[{"deny":["203.0.113.0/24"]}]`, "HOST", ""},
		"a removed rewrite":       {admin + `,"routes":[{"path":"/v1","strip_prefix":true}]`, admin, "a.test/v1/admin"},
		"weight for an open pool": {split + "]" + target, `HOST,"split":[{"pool":"p1","weight":99}]` + target, "a.test/admin"},
		"an open preview":         {split + "]" + target, split + `,{"pool":"p2","cookie":"a=b"}]` + target + `|"target_only":true`, "a.test/admin"},
		"a split by its owner":    {locked, locked + `,"split":[{"pool":"p1","weight":100}]|"target_only":true`, ""},
		"a TCP port":              {`"tcp_port":6379,"access":[{OFFICE}]`, `"tcp_port":6379`, "port 6379"},
	} {
		if got := exposed(stateOf(t, c.before), stateOf(t, c.after)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	for matcher, isExposing := range map[string]bool{
		`"path":"/admin/x","exact":true`: true, `"path":"/","exact":true`: false, `"match":{"methods":["POST"]}`: true,
		`"match":{"headers":{"Accept":"a"}}`: true, `"match":{"query":{"a":"b"}}`: true, `"path":"/x","match":{"methods":["GET"]}`: false,
	} {
		after := stateOf(t, admin+`|"routes":[{"host":"a.test",`+matcher+`}]`)
		if got := exposed(stateOf(t, admin), after); strings.Contains(got, "/admin") != isExposing || (len(Gaps(after)) > 0) != isExposing {
			t.Errorf("%s exposes %q, with the gaps %v", matcher, got, Gaps(after))
		}
	}

	trusting := stateOf(t, admin)
	trusting.Settings.Ingress.TrustedProxies = []inventory.Network{{Prefix: netip.MustParsePrefix("0.0.0.0/0")}}
	if got := exposed(stateOf(t, admin), trusting); got != "a.test/admin" {
		t.Errorf("trusting every proxy exposes %q", got)
	}

	before, after := stateOf(t, locked+`|"hosts":["b.test"],"access":[{PASSWORD}]`), stateOf(t, locked+`|"hosts":["b.test"]`)
	for _, st := range []*inventory.State{before, after} {
		st.Pools.Get("p0").PendingRoutes = []inventory.PendingRoute{{Host: "a.test", From: "p1"}}
	}
	if got := exposed(before, after); got != "b.test/, a.test/" {
		t.Errorf("a pool that keeps a pending route exposes %q", got)
	}
}

func TestExposuresThroughRewrites(t *testing.T) {
	const (
		hook   = `HOST,"access":[{PASSWORD,"except":["/hook"]}]`
		strip  = `,"routes":[{"path":"/hook","strip_prefix":true}]`
		api    = `"routes":[{"host":"a.test","path":"/api","strip_prefix":true}]`
		outer  = `,"access":[{"path":"/api/admin",OFFICE}]`
		inner  = `,"access":[{"path":"/admin",OFFICE}]`
		direct = `,"hosts":["api.test"]`
	)
	for name, c := range map[string]struct{ before, after, want string }{
		"a stripped exempt path": {hook, hook + strip, "a.test/ as a.test/hook"},
		"an exempted rewrite":    {`HOST,"access":[{PASSWORD}]` + strip, hook + strip, "a.test/ as a.test/hook"},
		"a replaced prefix":      {hook, hook + `,"routes":[{"path":"/hook/a","replace_prefix":"/admin"}]`, "a.test/admin as a.test/hook/a"},
		"an exempt target":       {hook, hook + `,"routes":[{"path":"/hook/a","replace_prefix":"/hook/b"}]`, ""},
		"an unrelated change":    {hook + strip, hook + strip + `,"compression":true`, ""},
		"a host without rewrite": {api + outer, api + outer + direct, "a.test/api/admin as api.test/admin"},
		"a renamed prefix":       {api + outer, strings.Replace(api, "/api", "/v1", 1) + outer, "a.test/api/admin as a.test/v1/admin"},
		"the application's path": {api + inner, api + inner + direct, ""},
		"the only URL is exempt": {api + `,"access":[{PASSWORD}]`, api + `,"access":[{PASSWORD,"except":["/api/up"]}]`, ""},
	} {
		got := ""
		for _, e := range Exposures(stateOf(t, c.before), stateOf(t, c.after)) {
			if e.Alias != "" {
				got += e.Subject() + " as " + e.Alias
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestGaps(t *testing.T) {
	const rule = `"access":[{"path":"/api/admin",OFFICE}]`
	for backends, want := range map[string]int{
		`HOST,` + rule + `|HOST,"paths":["/api"]`:         1,
		`HOST,` + rule + `|HOST,"paths":["/api/admin/x"]`: 1,
		`HOST,` + rule + `|HOST,"paths":["/api"],` + rule: 0,
		rule + `|HOST`: 0,
		rule + `,"routes":[{"host":"a.test","path":"/v1","strip_prefix":true}]|HOST`: 0,
	} {
		if got := Gaps(stateOf(t, backends)); len(got) != want {
			t.Errorf("%s: got %v, want %d", backends, got, want)
		}
	}
}
