package haproxy_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

var (
	pairsSeed  = flag.Uint64("pairs.seed", 1, "the seed with which TestOptionPairs draws pairs")
	pairsCount = flag.Int("pairs.count", 40, "how many pairs TestOptionPairs draws; 0 is all")
)

// failedPairs once failed, and so always run.
var failedPairs = []string{
	"one pool/backend.response_headers+backend.rate_limit", "one pool/backend.https_only+backend.response_headers",
	"one pool/backend.redirect_hosts+backend.response_headers", "one pool/backend.sticky_cookie+ingress.trusted_proxies",
	"one pool/ingress.https+ingress.trusted_proxies", "two pools/backend.sticky_cookie+backend.sticky_cookie",
	"one pool/backend.generation_cookie+backend.request_headers", "one pool/backend.request_headers+backend.health_as_client", cookieRemoved,
}

// cookieRemoved is a pair that contradicts itself.
const cookieRemoved = "one pool/backend.generation_cookie+backend.response_headers without cookies"

// optionPair is two options on one pool, or on two pools that share a host.
type optionPair struct {
	layout  string
	options [2]pairOption
}

func (p optionPair) String() string {
	return p.layout + "/" + p.options[0].name + "+" + p.options[1].name
}

// TestOptionPairs: with real HAProxy each option of a pair does what the manual says, or apply rejects or warns of the pair.
//
//test:tier full (slow)
func TestOptionPairs(t *testing.T) {
	t.Parallel()
	var pairs []optionPair
	for i, a := range pairOptions {
		for j, b := range pairOptions {
			pairs = append(pairs, optionPair{"two pools", [2]pairOption{a, b}})
			if i < j && a.key() != b.key() {
				pairs = append(pairs, optionPair{"one pool", [2]pairOption{a, b}})
			}
		}
	}
	rand.New(rand.NewPCG(*pairsSeed, 0)).Shuffle(len(pairs), reflect.Swapper(pairs))
	for i, pair := range pairs {
		if *pairsCount == 0 || i < *pairsCount || slices.Contains(failedPairs, pair.String()) {
			t.Run(pair.String(), func(t *testing.T) {
				t.Parallel()
				pair.try(t)
			})
		}
	}
}

// TestEachOption: every option works alone, so that a rejection of a pair is about the combination. A new option must be added.
//
//test:tier full (slow)
func TestEachOption(t *testing.T) {
	t.Parallel()
	// Every scene sets the first four. The others decide weights, addresses and failover, not what happens to a request.
	covered := strings.Fields(`backend.port backend.check_interval backend.fall backend.rise backend.variables backend.slow_start
		backend.remote_address backend.locality backend.plaintext_over_internet ingress.reserved_ips ingress.pinned_ips ingress.dns
		ingress.fail_after ingress.settle_after ingress.stale_after ingress.hold_down`)
	covered = append(covered, "backend.target_only") // such a pool has no route to request; see TestSplit
	for _, option := range pairOptions {
		covered = append(covered, option.key())
		t.Run(option.name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, "site")
			option.set(s.pools[0])
			if objections := s.objections(); len(objections) > 0 {
				t.Fatal(objections)
			}
			s.run()
			option.check(s.pools[0])
		})
	}
	for section, settings := range map[string]any{"backend.": inventory.Backend{}, "ingress.": inventory.Ingress{}} {
		for _, f := range schema.Of(reflect.TypeOf(settings)) {
			if !slices.Contains(covered, section+f.Name) {
				t.Errorf("pairOptions lacks %s%s", section, f.Name)
			}
		}
	}
}

func (o pairOption) key() string { return strings.Fields(o.name)[0] }

func (p optionPair) try(t *testing.T) {
	pools := []string{"site"}
	if p.layout == "two pools" {
		pools = append(pools, "api")
	}
	s := newScene(t, pools...)
	owners := [2]*scenePool{s.pools[0], s.pools[len(pools)-1]}
	for i, option := range p.options {
		option.set(owners[i])
	}
	if objections := s.objections(); len(objections) > 0 {
		if !strings.Contains(p.String(), "tcp_port") && !strings.Contains(p.String(), "sticky_cookie") && p.String() != cookieRemoved {
			t.Errorf("these options are meant to work together: %s", objections)
		}
		t.Log("apply objects: ", objections)
		return
	}
	s.run()
	for i, option := range p.options {
		// The ingress options are about HTTP. A TCP pool only has to keep working beside them.
		if owners[i].TCPPort == 0 || !strings.HasPrefix(option.name, "ingress.") {
			option.check(owners[i])
		}
	}
	for _, pool := range s.pools { // no option leaks into the other pool
		pool.send(pairRequest{from: s.stranger()}, pool.usualStatus())
	}
}

// objections returns what apply rejects or warns of.
func (s *scene) objections() (all []string) {
	pools := map[string]*inventory.Pool{}
	for _, p := range s.pools {
		pools[p.pool.Name] = p.pool
		for _, v := range inventory.Checks.Violations(&p.pool.PoolSpec, nil) {
			all = append(all, fmt.Sprint(v.Field, " ", v.Fix))
		}
	}
	node := &inventory.Node{Name: "lb-1", HTTP: []string{"http://" + s.front, "https://" + s.secure}}
	for _, c := range conflict.Find(&inventory.State{
		Pools: inventory.MapOf(pools), Settings: &inventory.Settings{Ingress: s.ingress},
		Nodes: inventory.MapOf(map[string]*inventory.Node{node.Name: node}),
	}) {
		all = append(all, c.Field+" "+c.Text())
	}
	return all
}
