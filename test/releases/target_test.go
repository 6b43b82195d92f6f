package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// deployFailing completes a deploy of each version, although the guard measures that it fails many requests.
func (s site) deployFailing(versions ...string) {
	s.t.Helper()
	for i, version := range versions {
		s.script("shop", version, dosim.Behaviour{ErrorRate: 0.2 * float64(i+1)})
		s.expectFailing("deploy shop shop:"+version, "is failing", "requests failed")
	}
}

func (s site) wantWithout(output, part string) {
	s.t.Helper()
	if strings.Contains(output, part) {
		s.t.Errorf("want no %q in the output", part)
	}
}

//test:tier core
func TestRollbackSkipsReleaseThatFailedRequests(t *testing.T) {
	run(t, shop("min: 2, rollout: {max_error_rate: 60%}"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.deployFailing("v2", "v3")

		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1", "v1")
		s.wantGoodResponses()
	})
}

func TestAdviceSkipsReleaseThatFailedRequests(t *testing.T) {
	run(t, shop("min: 2, rollout: {max_error_rate: 60%}"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.deployFailing("v2", "v3")

		s.script("shop", "v2", failsAll)
		s.expect(4, "rollback shop --to 2", "doproxy rollback shop --to 1")
	})
}

func TestRollbackAfterRestartReturnsToPreviousRelease(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, "rollout restart shop")

		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestRollbackOfLinkedPoolNamesItsSource(t *testing.T) {
	unlinked := strings.Replace(jobs("min: 1"), "from: shop", "image: 'shop:v0'", 1)
	run(t, shop("min: 2")+unlinked, func(s site) {
		s.expect(0, "apply -f "+s.file("pools:\n"+jobs("min: 1")))
		s.script("shop", "v2", crashes)
		s.expect(5, "deploy shop shop:v2", "rolled back")
		time.Sleep(time.Minute)

		s.wantWithout(s.expect(4, "rollback jobs", "run this command on shop"), "--to")
	})
}
