package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// oddPools change one thing in a pool that is right, some for the worse.
var oddPools = map[string]func(*Pool){
	"nothing":                func(*Pool) {},
	"name":                   func(p *Pool) { p.Name = "Web" },
	"hostname prefix":        func(p *Pool) { p.HostnamePrefix = "my_web" },
	"no max":                 func(p *Pool) { p.Max = 0 },
	"max":                    func(p *Pool) { p.Max = 1001 },
	"min":                    func(p *Pool) { p.Min = -1 },
	"min above max":          func(p *Pool) { p.Min = p.Max + 1 },
	"desired":                func(p *Pool) { p.Desired, p.DesiredSet = p.Max+1, true },
	"region ends in a dot":   func(p *Pool) { p.Template.Region = "nyc3." },
	"no size":                func(p *Pool) { p.Template.Size = "" },
	"ssh key zero":           func(p *Pool) { p.Template.SSHKeys = []string{"0"} },
	"ssh key twice":          func(p *Pool) { p.Template.SSHKeys = []string{"1", "1"} },
	"long user data":         func(p *Pool) { p.Template.UserData = strings.Repeat("x", 64<<10+1) },
	"vpc":                    func(p *Pool) { p.Template.VPC = "default" },
	"tag of doproxy's":       func(p *Pool) { p.Template.Tags = []string{"doproxy:x"} },
	"upper case host":        func(p *Pool) { p.Backend.Hosts = []string{"Shop.example.com"} },
	"host twice":             func(p *Pool) { p.Backend.Hosts = []string{"shop.example.com", "SHOP.example.com"} },
	"path":                   func(p *Pool) { p.Backend.Paths = []string{"api"} },
	"variable":               func(p *Pool) { p.Backend.Variables = map[string]string{"A": "b"} },
	"balance":                func(p *Pool) { p.Backend.Balance = "fair" },
	"check interval":         func(p *Pool) { p.Backend.CheckInterval = inventory.Duration(time.Millisecond) },
	"fall":                   func(p *Pool) { p.Backend.Fall = 1001 },
	"max connections":        func(p *Pool) { p.Backend.MaxConn = -1 },
	"remote address":         func(p *Pool) { p.Backend.RemoteAddress = "peered" },
	"locality":               func(p *Pool) { p.Backend.Locality = "near" },
	"no CA":                  func(p *Pool) { p.Backend.TLS = &inventory.BackendTLS{ServerName: "app.internal"} },
	"boot deadline":          func(p *Pool) { p.Policy.BootDeadline = inventory.Duration(25 * time.Hour) },
	"drain deadline":         func(p *Pool) { p.Policy.DrainDeadline = inventory.Duration(200 * time.Hour) },
	"longest drain deadline": func(p *Pool) { p.Policy.DrainDeadline = inventory.Duration(168 * time.Hour) },
	"no way to replace":      func(p *Pool) { p.Rollout = &inventory.RolloutPolicy{MaxSurge: new(inventory.Amount)} },
	"unknown start":          func(p *Pool) { p.Rollout = &inventory.RolloutPolicy{Start: "later"} },
	"canary of all": func(p *Pool) {
		p.Rollout = &inventory.RolloutPolicy{Canary: &inventory.Canary{Droplets: inventory.Percent(100)}}
	},
	"canary of none":    func(p *Pool) { p.Rollout = &inventory.RolloutPolicy{Canary: new(inventory.Canary)} },
	"too hasty healing": func(p *Pool) { p.Healing = &inventory.Healing{UnhealthyAfter: inventory.Duration(time.Second)} },
	"variant without a size": func(p *Pool) {
		p.Template.Size, p.Template.Variants = "", []inventory.Variant{{Name: "a"}, {Name: "b", Size: "b"}}
	},
	"some capacities": func(p *Pool) {
		p.Template.Variants = []inventory.Variant{{Name: "a", Size: "a", Capacity: 1}, {Name: "b", Size: "b"}}
	},
	"placement":              func(p *Pool) { p.Policy.Placement = "random" },
	"utilization in percent": func(p *Pool) { p.Autoscaling = &inventory.Autoscaling{Mode: "advise", TargetUtilization: 70} },
}

// What the file may say of a pool is what the API takes, with one thing wrong or with several.
func TestPoolsFollowTheRulesOfTheAPI(t *testing.T) {
	compare := func(t interface{ Fatalf(string, ...any) }, p Pool) {
		m := api.SpecToProto(p.PoolSpec)
		if p.DesiredSet {
			m.Desired = new(int32(p.Desired))
		}
		refused := api.ValidatePool(m)
		text, err := FormatDocument([]Pool{p}, nil, "")
		if err != nil {
			t.Fatalf("%v", err)
		}
		if _, err := parseDocument("p.yml", text, testWorld(nil)); (err == nil) != (refused == nil) {
			t.Fatalf("the file gives %v, and the API %v\n%.2000s", err, refused, text)
		}
	}
	right := Pool{PoolSpec: inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: 20,
		Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"}}}
	for name, change := range oddPools {
		t.Run(name, func(t *testing.T) {
			p := right
			change(&p)
			compare(t, p)
		})
	}
	t.Run("several", rapid.MakeCheck(func(t *rapid.T) {
		p := drawPool(t, anyName.Draw(t, "name"))
		p.Template.UserData = ""
		for _, name := range rapid.SliceOfN(rapid.SampledFrom(sortedKeys(oddPools)), 0, 2).Draw(t, "changes") {
			oddPools[name](&p)
		}
		compare(t, p)
	}))
}

// Settings in a file and in a message: both are taken, or both refused.
func TestSettingsFollowTheRulesOfTheAPI(t *testing.T) {
	address := func(all ...string) *pb.Settings { return &pb.Settings{Ingress: &pb.Ingress{ReservedIps: all}} }
	name := func(n *pb.DnsName) *pb.Settings { return &pb.Settings{Ingress: &pb.Ingress{Dns: []*pb.DnsName{n}}} }
	for _, c := range []struct {
		text    string
		message *pb.Settings
		isRight bool
	}{
		{"limits: {droplets: 1000000}", &pb.Settings{Limits: &pb.Limits{Droplets: new(int32(1_000_000))}}, true},
		{"limits: {droplets: 1000001}", &pb.Settings{Limits: &pb.Limits{Droplets: new(int32(1_000_001))}}, false},
		{"limits: {cost_hourly: 1000000}", &pb.Settings{Limits: &pb.Limits{CostHourlyMicros: 1e12}}, true},
		{"limits: {cost_hourly: 1000000.01}", &pb.Settings{Limits: &pb.Limits{CostHourlyMicros: 1e12 + 1e4}}, false},
		{"limits: {cost_hourly: -0.5}", &pb.Settings{Limits: &pb.Limits{CostHourlyMicros: -500_000}}, false},
		{"limits: {leave_percent: 101}", &pb.Settings{Limits: &pb.Limits{LeavePercent: 101}}, false},
		{"ingress: {reserved_ips: 203.0.113.7}", address("203.0.113.7"), true},
		{"ingress: {reserved_ips: '::ffff:203.0.113.7'}", address("::ffff:203.0.113.7"), false},
		{"ingress: {reserved_ips: 224.0.0.1}", address("224.0.0.1"), false},
		{"ingress: {reserved_ips: [203.0.113.7, 203.0.113.7]}", address("203.0.113.7", "203.0.113.7"), false},
		{"ingress: {dns: [{domain: Example.com, name: WWW}]}", name(&pb.DnsName{Domain: "Example.com", Name: "WWW"}), true},
		{"ingress: {dns: [{domain: example, name: www}]}", name(&pb.DnsName{Domain: "example", Name: "www"}), false},
		{"ingress: {dns: [{domain: example.com, name: www, ttl: 29}]}",
			name(&pb.DnsName{Domain: "example.com", Name: "www", Ttl: durationpb.New(29 * time.Second)}), false},
		{"ingress: {hold_down: 24h}", &pb.Settings{Ingress: &pb.Ingress{HoldDown: durationpb.New(24 * time.Hour)}}, true},
		{"ingress: {hold_down: 25h}", &pb.Settings{Ingress: &pb.Ingress{HoldDown: durationpb.New(25 * time.Hour)}}, false},
		{"ingress: {fail_after: 1500us}", &pb.Settings{Ingress: &pb.Ingress{FailAfter: durationpb.New(1500 * time.Microsecond)}}, false},
	} {
		if err := api.ValidateSettings(c.message); (err == nil) != c.isRight {
			t.Errorf("the API on %s: %v", c.text, err)
		}
		if _, err := parseDocument("p.yml", []byte(c.text), testWorld(nil)); (err == nil) != c.isRight {
			t.Errorf("the file %s: %v", c.text, err)
		}
	}
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
