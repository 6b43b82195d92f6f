package config

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// Bounds of the API's rules.
const (
	maxLimit    = 1_000_000
	maxPatience = 24 * time.Hour
	minTTL      = 30
)

var (
	// anyName leaves out names that are another pool's prefix in drawPool.
	anyName  = rapid.StringMatching(`[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?`).Filter(func(s string) bool { return !strings.HasPrefix(s, "x-") })
	anySlug  = rapid.OneOf(rapid.StringMatching(`[a-z0-9]([a-z0-9._-]{0,20}[a-z0-9])?`), rapid.SampledFrom([]string{"1e5", "0x10", "1.5", "007", "null", "true", "no", "2015-01-02", "1_000", "0o7", "0b1", "1e", "y", "nan"}))
	anyHost  = rapid.OneOf(rapid.StringMatching(`[a-z0-9]([a-z0-9-]{0,8}[a-z0-9])?(\.[a-z0-9]([a-z0-9-]{0,8}[a-z0-9])?){0,3}`), rapid.SampledFrom([]string{"1.5", "null", "true", "12", "1e5"}))
	anyTag   = rapid.OneOf(rapid.StringMatching(`[A-Za-z0-9:_-]{1,20}`), rapid.SampledFrom([]string{"a:", ":a", "-", "--", "---", "-a", "1:30", "_", "1_0", "null", "on"}))
	anyImage = rapid.OneOf(anySlug, rapid.StringMatching(`[1-9][0-9]{0,17}`))
	anyKey   = rapid.OneOf(rapid.StringMatching(`[1-9][0-9]{0,17}`), rapid.StringMatching(`[0-9a-f]{2}(:[0-9a-f]{2}){15}`))
	anyCheck = rapid.StringMatching(`/[a-zA-Z0-9/._~!&()*+,;=:@-]{0,20}`)
	anyPath  = rapid.StringMatching(`/([a-zA-Z0-9._~!&()+,;=:@-]{1,6}/?){0,4}`)
	anyUUID  = rapid.StringMatching(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)

	// anyText is what user data may hold: scripts, YAML, and whatever else.
	anyText = rapid.OneOf(
		rapid.SampledFrom([]string{"", "#cloud-config\npackages: [nginx]\n", "#!/bin/sh\necho a\n", "~", "null", "|", "- a", "a: b # c", "'", `"`, "\t", "\n", "\n\n a", " a\nb\n", "a\r\nb\r\n", "a \nb\t\n", "\\n", "{{ x }}", "%", "@a", "---\n", "...\n", "a\n---\nb\n", "\u2028", "é\n\u0085b", "\x01\x1b", "a\n\n\n", "\ufeff#cloud-config\n"}),
		rapid.StringMatching(`([ -~\n\t]{0,8}){0,10}`),
		rapid.String().Filter(func(s string) bool { return !strings.Contains(s, "\x00") }), // DigitalOcean takes plain text
	)
)

func anyList(g *rapid.Generator[string]) *rapid.Generator[[]string] {
	return rapid.Custom(func(t *rapid.T) []string {
		return rapid.SliceOfNDistinct(g, 0, 3, rapid.ID[string]).Draw(t, "list")
	})
}

func anyDuration(t *rapid.T, name string, low, high time.Duration) inventory.Duration {
	if rapid.Bool().Draw(t, name+" left out") {
		return 0
	}
	return inventory.Duration(time.Duration(rapid.Int64Range(low.Milliseconds(), high.Milliseconds()).Draw(t, name)) * time.Millisecond)
}

func maybe[T any](t *rapid.T, name string, g *rapid.Generator[T]) T {
	var zero T
	return rapid.OneOf(rapid.Just(zero), g).Draw(t, name)
}

func drawPool(t *rapid.T, name string) Pool {
	low := rapid.IntRange(0, 1000).Draw(t, "min")
	high := rapid.IntRange(max(low, 1), 1000).Draw(t, "max")
	p := Pool{PoolSpec: inventory.PoolSpec{
		Name: name, HostnamePrefix: "x-" + name, Min: low, Max: high,
		Template: inventory.Template{
			Region: anySlug.Draw(t, "region"), Size: anySlug.Draw(t, "size"), Image: anyImage.Draw(t, "image"),
			SSHKeys: anyList(anyKey).Draw(t, "ssh keys"), UserData: anyText.Draw(t, "user data"),
			VPC: maybe(t, "vpc", anyUUID), IPv6: rapid.Bool().Draw(t, "ipv6"), Monitoring: rapid.Bool().Draw(t, "monitoring"),
			Tags: anyList(anyTag).Draw(t, "tags"),
		},
		Backend: inventory.Backend{
			Port: rapid.Uint16().Draw(t, "port"), Balance: maybe(t, "balance", rapid.Just("leastconn")),
			HealthPath: maybe(t, "health path", anyCheck), CheckInterval: anyDuration(t, "check interval", 100*time.Millisecond, time.Hour),
			Fall: rapid.IntRange(0, 1000).Draw(t, "fall"), Rise: rapid.IntRange(0, 1000).Draw(t, "rise"),
			MaxConn: rapid.IntRange(0, 10_000_000).Draw(t, "maxconn"),
			Hosts:   anyList(anyHost).Draw(t, "hosts"), Paths: anyList(anyPath).Draw(t, "paths"),
			Variables:     maybe(t, "variables", rapid.MapOfN(rapid.StringMatching(`[a-z][a-z0-9_]{0,8}`), rapid.StringMatching(`[a-zA-Z0-9._+@/:,=*?&~!^|-]{0,12}`), 1, 3)),
			RemoteAddress: maybe(t, "remote address", rapid.SampledFrom(inventory.RemoteAddresses)),
			Locality:      maybe(t, "locality", rapid.SampledFrom(inventory.Localities)),
			TLS:           maybe(t, "tls", rapid.Just(&inventory.BackendTLS{CA: inventorytest.CA, ServerName: "app.internal"})),

			PlaintextOverInternet: rapid.Bool().Draw(t, "plaintext"),
		},
		Policy: inventory.Policy{
			BootDeadline:  anyDuration(t, "boot deadline", time.Second, 24*time.Hour),
			DrainDeadline: anyDuration(t, "drain deadline", 100*time.Millisecond, 7*24*time.Hour),
		},
	}}
	if rapid.Bool().Draw(t, "variants") {
		drawVariants(t, &p.PoolSpec)
		p.Backend.PlaintextOverInternet = p.Backend.TLS == nil // which droplets of several regions need
	}
	if rapid.Bool().Draw(t, "prefix is the name") {
		p.HostnamePrefix = name
	}
	if rapid.Bool().Draw(t, "autoscaling") {
		p.Autoscaling = drawAutoscaling(t, low)
	}
	if rapid.Bool().Draw(t, "rollout") {
		p.Rollout = drawRollout(t)
	}
	if rapid.Bool().Draw(t, "healing") {
		p.Healing = &inventory.Healing{IsOff: rapid.Bool().Draw(t, "off"), UnhealthyAfter: inventory.Duration(time.Hour),
			PoweredOff: rapid.SampledFrom(inventory.PoweredOffActions).Draw(t, "powered off"),
			Outliers:   rapid.SampledFrom(inventory.OutlierActions).Draw(t, "outliers")}
	}
	p.Desired, p.DesiredSet = low, rapid.Bool().Draw(t, "desired is set")
	if p.DesiredSet {
		p.Desired = rapid.IntRange(low, high).Draw(t, "desired")
	}
	if inventory.RemoteViolation(&p.Template, &p.Backend) != nil {
		p.Backend.PlaintextOverInternet = true
	}
	return p
}

func drawVariants(t *rapid.T, p *inventory.PoolSpec) {
	template := &p.Template
	hasCapacity := rapid.Bool().Draw(t, "capacities")
	for i, size := range rapid.SliceOfNDistinct(anySlug, 1, 4, rapid.ID[string]).Draw(t, "sizes") {
		v := inventory.Variant{
			Region: maybe(t, "region", anySlug), Size: size, Image: maybe(t, "image", anyImage), VPC: maybe(t, "vpc", anyUUID),
			UserData: anyText.Draw(t, "user data"), Weight: rapid.IntRange(0, 256).Draw(t, "weight"),
			Share: rapid.IntRange(0, 1000).Draw(t, "share"), Priority: rapid.IntRange(0, 1000).Draw(t, "priority"),
		}
		if rapid.Bool().Draw(t, "named") {
			v.Name = fmt.Sprintf("longer-than-each-size-%d", i) // which is the name of the others
		}
		if hasCapacity {
			v.Capacity = rapid.IntRange(1, 1_000_000).Draw(t, "capacity")
		}
		template.Variants = append(template.Variants, v)
	}
	isTemplatesUsed := rapid.Bool().Draw(t, "template's region is used")
	if template.VPC != "" || isTemplatesUsed {
		template.Variants[0].Region = ""
	} else if !slices.ContainsFunc(template.Variants, func(v inventory.Variant) bool { return v.Region == "" }) {
		template.Region = ""
	}
	template.NameVariants()
	p.Policy.Placement = maybe(t, "placement", rapid.SampledFrom(inventory.Placements))
}

func drawRollout(t *rapid.T) *inventory.RolloutPolicy {
	amount := func(name string, least, percent int) inventory.Amount {
		if rapid.Bool().Draw(t, name+" is a share") {
			return inventory.Percent(rapid.IntRange(least, percent).Draw(t, name))
		}
		return inventory.Amount{N: rapid.IntRange(least, 1000).Draw(t, name)}
	}
	r := &inventory.RolloutPolicy{
		Start: rapid.SampledFrom(inventory.RolloutStarts).Draw(t, "start"), MaxSurge: new(amount("surge", 1, 100)),
		MaxUnavailable: new(amount("unavailable", 0, 100)), MinHealthyTime: anyDuration(t, "healthy time", time.Second, 9*time.Minute),
		HealthyDeadline: anyDuration(t, "healthy deadline", 10*time.Minute, time.Hour), WeightRamp: anyDuration(t, "ramp", time.Second, time.Hour),
	}
	r.MaxErrorRate = rapid.SampledFrom([]string{"", "25%", "2.5%"}).Draw(t, "error rate")
	if rapid.Bool().Draw(t, "checks") {
		r.Checks = &[]inventory.RolloutCheck{{Path: "/"}, {Path: "/search?q=a%20b", Status: "200"}}
	}
	if rapid.Bool().Draw(t, "canary") {
		r.Canary = &inventory.Canary{Droplets: amount("canaries", 1, 99), Duration: anyDuration(t, "duration", 10*time.Second, 29*time.Minute),
			MinRequests: rapid.IntRange(0, 1e9).Draw(t, "requests"), Deadline: anyDuration(t, "deadline", 30*time.Minute, time.Hour)}
	}
	return r
}

func drawAutoscaling(t *rapid.T, low int) *inventory.Autoscaling {
	capacity := rapid.OneOf(rapid.Just(0.), rapid.Float64Range(1e-6, 1e9))
	share := rapid.OneOf(rapid.Just(0.), rapid.Float64Range(1e-3, 0.5))
	a := &inventory.Autoscaling{
		Mode: rapid.SampledFrom([]inventory.AutoscalingMode{inventory.AutoscalingOff, inventory.AutoscalingAdvise,
			inventory.AutoscalingOutOnly, inventory.AutoscalingOn}).Draw(t, "mode"),
		RequestsPerSecond: rapid.Float64Range(1e-6, 1e9).Draw(t, "requests"), Concurrency: capacity.Draw(t, "concurrency"),
		TargetUtilization: share.Draw(t, "target"), Tolerance: share.Draw(t, "tolerance"),
		StabilizationWindow: anyDuration(t, "window", time.Second, time.Hour),
		ScaleInPercent:      rapid.IntRange(0, 100).Draw(t, "in"), ScaleOutPercent: rapid.IntRange(0, 10_000).Draw(t, "out"),
		Seasonal: rapid.Bool().Draw(t, "seasonal"),
	}
	if low == 0 {
		a.IdleTimeout = anyDuration(t, "idle", time.Minute, time.Hour)
	}
	for range rapid.IntRange(0, 2).Draw(t, "metrics") {
		a.Metrics = append(a.Metrics, inventory.ScalingMetric{Type: inventory.MetricCPU, Target: rapid.Float64Range(1, 100).Draw(t, "target")},
			inventory.ScalingMetric{Type: inventory.MetricPrometheus, Target: 1, URL: "https://p.example:9090/x",
				Query: "a" + rapid.StringMatching(`([ -~\n]{0,9}){0,3}`).Draw(t, "query")})
	}
	for range rapid.IntRange(0, 2).Draw(t, "steps") {
		a.Steps = append(a.Steps, inventory.ScalingStep{Utilization: rapid.Float64Range(0.1, 9).Draw(t, "at"), Add: 1},
			inventory.ScalingStep{Utilization: 1, AddPercent: 50})
	}
	for _, name := range anyList(anyName).Draw(t, "schedules") {
		s := inventory.ScalingSchedule{Name: name, Cron: rapid.SampledFrom([]string{"* * * * *", "0 8 * * 1-5", "*/5 0 1 1 *"}).Draw(t, "cron"),
			TimeZone: rapid.SampledFrom([]string{"", "UTC", "Europe/Berlin"}).Draw(t, "zone"), Duration: inventory.Duration(time.Hour)}
		if rapid.Bool().Draw(t, "exact") {
			s.Desired = new(rapid.IntRange(0, 1000).Draw(t, "scheduled"))
		} else {
			s.Min, s.Max = rapid.IntRange(1, 10).Draw(t, "least"), rapid.SampledFrom([]int{0, 10, 1000}).Draw(t, "most")
		}
		a.Schedules = append(a.Schedules, s)
	}
	return a
}

func drawSettings(t *rapid.T) *inventory.Settings {
	s := &inventory.Settings{
		Limits: inventory.Limits{
			Droplets:      rapid.Ptr(rapid.IntRange(0, maxLimit), true).Draw(t, "droplets"),
			CostHourly:    inventory.MicroDollars(rapid.Int64Range(0, maxLimit*1_000_000).Draw(t, "cost")),
			CreatesHourly: rapid.Ptr(rapid.IntRange(0, maxLimit), true).Draw(t, "creates"),
			LeavePercent:  rapid.IntRange(0, 100).Draw(t, "percent"),
		},
		Ingress: inventory.Ingress{
			FailAfter: anyDuration(t, "fail after", 0, maxPatience), SettleAfter: anyDuration(t, "settle after", 0, maxPatience),
			StaleAfter: anyDuration(t, "stale after", 0, maxPatience), HoldDown: anyDuration(t, "hold down", 0, maxPatience),
		},
	}
	for _, b := range rapid.SliceOfNDistinct(rapid.Byte(), 0, 4, rapid.ID[byte]).Draw(t, "addresses") {
		s.Ingress.ReservedIPs = append(s.Ingress.ReservedIPs, netip.AddrFrom4([4]byte{203, 0, 113, b}), netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 15: b}))
	}
	seen := map[string]bool{}
	for _, domain := range anyList(anyHost).Draw(t, "domains") {
		ttl := rapid.OneOf(rapid.Just(0), rapid.IntRange(minTTL, 1<<31-1)).Draw(t, "ttl")
		name := rapid.OneOf(rapid.Just("@"), anyHost).Draw(t, "name")
		whole := strings.TrimPrefix(name+"."+domain, "@.")
		if seen[whole] {
			continue
		}
		seen[whole] = true
		s.Ingress.DNS = append(s.Ingress.DNS, inventory.DNSName{Domain: domain + ".com", Name: name, TTL: ttl})
	}
	if rapid.Bool().Draw(t, "notifications") {
		s.Notifications = &inventory.Notifications{}
		for _, name := range rapid.SliceOfNDistinct(anyName, 0, 2, rapid.ID[string]).Draw(t, "webhooks") {
			s.Notifications.Webhooks = append(s.Notifications.Webhooks, inventory.Webhook{
				Name: name, URL: "http://127.0.0.1:8080/" + name, Secret: "whsec_" + strings.Repeat("abcd", 8),
				Types: rapid.SampledFrom([][]string{nil, {"healing", "droplet.died"}}).Draw(t, "types"), NeedsAction: rapid.Bool().Draw(t, "needs action"),
			})
		}
	}
	return s
}

// What FormatDocument writes, ParseDocument reads back to the same values.
func TestFormatDocument(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := &Document{}
		for _, name := range rapid.SliceOfNDistinct(anyName, 0, 3, rapid.ID[string]).Draw(t, "pools") {
			want.Pools = append(want.Pools, drawPool(t, name))
		}
		if len(want.Pools) == 0 || rapid.Bool().Draw(t, "with settings") {
			want.Settings, want.HasLimits, want.HasIngress = drawSettings(t), true, true
		}
		data, err := FormatDocument(want.Pools, want.Settings, rapid.String().Draw(t, "header"))
		if err != nil {
			t.Fatal(err)
		}
		got, err := parseDocument("backup.yml", data, testWorld(nil))
		if err != nil {
			t.Fatalf("%v\n%s", err, data)
		}
		got.Warnings = nil // of what user data holds
		if !same(got, want) {
			t.Fatalf("\n got %+v\nwant %+v\n%s", got, want, data)
		}
	})
}

// A backup of as many pools as there may be is read again, and so is a file in which
// they share their template.
func TestManyPools(t *testing.T) {
	var want []Pool
	var shared strings.Builder
	shared.WriteString("pools:\n- &p {name: p, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}\n")
	for i := range inventory.MaxPools {
		p := Pool{PoolSpec: inventory.PoolSpec{Name: fmt.Sprintf("p%d", i), HostnamePrefix: fmt.Sprintf("p%d", i), Max: 1,
			Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"}}}
		for j := range 100 {
			p.Template.SSHKeys = append(p.Template.SSHKeys, fmt.Sprint(j+1))
			p.Template.Tags = append(p.Template.Tags, fmt.Sprint("t", j))
		}
		want = append(want, p)
		if i > 0 {
			fmt.Fprintf(&shared, "- {<<: *p, name: p%d}\n", i)
		}
	}
	data, err := FormatDocument(want, nil, "")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, text string
		pools      int
	}{{"a backup", string(data), inventory.MaxPools}, {"a shared template", shared.String(), inventory.MaxPools}} {
		if got, err := ParsePools("pools.yml", []byte(c.text)); err != nil || len(got) != c.pools {
			t.Errorf("%s: %d pools, %.300v", c.name, len(got), err)
		}
	}
}

const wantBackup = `# Pools and settings of cluster prod.
# Read it back with: doproxy restore -f FILE
limits:
  droplets: 60
  cost_hourly: 1.5
ingress:
  reserved_ips:
    - "203.0.113.10"
  dns:
    - domain: example.com
      name: www
      ttl: 30
  settle_after: 1m
pools:
  - name: web
    desired: 3
    max: 20
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: debian-12-x64
      ssh_keys:
        - "163420"
      user_data: |
        #cloud-config
        packages:
          - nginx
    backend:
      hosts:
        - "*.example.com"
  - name: api
    hostname_prefix: x
    desired: 0
    max: 1
    template:
      region: nyc3
      size: s-1vcpu-1gb
      image: "4202645"
      user_data: "a\tb \n"
`

func TestBackupText(t *testing.T) {
	web := Pool{Desired: 3, DesiredSet: true, PoolSpec: inventory.PoolSpec{
		Name: "web", HostnamePrefix: "web", Max: 20,
		Template: inventory.Template{
			Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64", SSHKeys: []string{"163420"},
			UserData: "#cloud-config\npackages:\n  - nginx\n",
		},
		Backend: inventory.Backend{Hosts: []string{"*.example.com"}},
	}}
	api := Pool{DesiredSet: true, PoolSpec: inventory.PoolSpec{
		Name: "api", HostnamePrefix: "x", Max: 1,
		Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "4202645", UserData: "a\tb \n"},
	}}
	settings := &inventory.Settings{
		Limits: inventory.Limits{Droplets: new(60), CostHourly: 1_500_000},
		Ingress: inventory.Ingress{
			ReservedIPs: []netip.Addr{netip.MustParseAddr("203.0.113.10")}, SettleAfter: inventory.Duration(time.Minute),
			DNS: []inventory.DNSName{{Domain: "example.com", Name: "www", TTL: 30}},
		},
	}
	got, err := FormatDocument([]Pool{web, api}, settings, "Pools and settings of cluster prod.\nRead it back with: doproxy restore -f FILE\n")
	if err != nil || string(got) != wantBackup {
		t.Errorf("%v\n%s", err, got)
	}
	web.Template.UserData = "\xff"
	if _, err := FormatDocument([]Pool{web}, nil, ""); err == nil || !strings.Contains(err.Error(), "pools[0].template.user_data is not UTF-8 text") {
		t.Errorf("%v", err)
	}
}

// same compares two documents; an empty list is none.
func same(a, b *Document) bool {
	empty(reflect.ValueOf(a).Elem())
	empty(reflect.ValueOf(b).Elem())
	return reflect.DeepEqual(a, b)
}

func empty(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			empty(v.Elem())
		}
	case reflect.Struct:
		for _, f := range v.Fields() {
			if f.CanSet() {
				empty(f)
			}
		}
	case reflect.Slice:
		if v.Len() == 0 {
			v.SetZero()
		}
		for i := range v.Len() {
			empty(v.Index(i))
		}
	}
}
