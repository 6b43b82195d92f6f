package releases_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// holdRequests gives both droplets of v1 a request that lasts until end is called.
func (s site) holdRequests() (end func()) {
	s.script("shop", "v1", dosim.Behaviour{HangsAt: "/export"})
	ctx, cancel := context.WithCancel(s.Context())
	for range 2 {
		go func() { _, _ = s.Nodes[0].HAProxy.Get(ctx, "shop", "/export") }()
		time.Sleep(time.Millisecond)
	}
	return cancel
}

func TestCanaryDuringDrainKeepsTheReleaseThatServes(t *testing.T) {
	run(t, shop(withCanary), func(s site) {
		endRequests := s.holdRequests()
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v2")
		s.expect(0, "rollout promote shop --no-wait")
		s.awaitVersions("v2", "v2")
		time.Sleep(5 * time.Second)
		s.wantList("running during the drain", s.running("shop"), "v1", "v1", "v2", "v2")

		began := time.Now()
		s.expect(0, "deploy shop shop:v3 --no-wait")
		time.AfterFunc(20*time.Second, endRequests)
		if got := timeWith("v1", 2*time.Minute, s.serving); got > 0 {
			s.t.Errorf("v1 served again for %s, want never", got)
		}
		s.wantList("serving", s.serving(), "v2", "v2", "v3")
		s.wantList("bought", s.versions(func(d dosim.DropletView) bool { return d.CreatedAt.After(began.Add(-time.Second)) }), "v3")
	})
}

//test:tier core
func TestBadDeployWhileAllDropletsDrainIsRolledBack(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		endRequests := s.holdRequests()
		s.expect(0, "apply --yes --no-wait -f "+s.file("pools:\n"+shop("min: 0")))
		s.expect(0, "scale shop=0 --no-wait")
		time.Sleep(5 * time.Second)
		s.wantList("running during the drain", s.running("shop"), "v1", "v1")

		s.script("shop", "v2", failsAll)
		time.AfterFunc(20*time.Second, endRequests)
		defer s.StartClients("shop").Stop()
		s.expect(5, "apply --yes -f "+s.file("pools:\n"+strings.Replace(shop("min: 2"), "shop:v1", "shop:v2", 1)), "rolled back")
		s.awaitVersions("v1", "v1")
	})
}

func TestBadDeployDuringDrainReturnsToTheReleaseThatServes(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		endRequests := s.holdRequests()
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v2", "v2")
		time.Sleep(5 * time.Second)
		s.wantList("running during the drain", s.running("shop"), "v1", "v1", "v2", "v2")
		working := s.servers()

		s.script("shop", "v3", failsAll)
		time.AfterFunc(20*time.Second, endRequests)
		s.expect(5, "deploy shop shop:v3", "rolled back")
		time.Sleep(2 * time.Minute)
		s.wantList("serving", s.serving(), "v2", "v2")
		s.wantList("servers", s.servers(), working...)
	})
}
