package releases_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// wantLines checks how many lines of an output match a pattern.
func (s site) wantLines(output, pattern string, want int) {
	s.t.Helper()
	if got := len(regexp.MustCompile("(?m)^"+pattern).FindAllString(output, -1)); got != want {
		s.t.Errorf("got %d lines that begin with %q, want %d", got, pattern, want)
	}
}

//test:tier core
func TestPipedDeployNamesItsWaitAndItsEvidence(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.StartClients("shop").Stop()
		output := s.expect(0, "deploy shop shop:v2")
		s.wantLines(output, `shop: waiting up to \w+ for the new droplets to stay healthy`, 1)
		s.wantLines(output, `Verified by clients: 0 of \d+ requests failed`, 1)
	})
}

func TestPipeNamesEachWaitOfACanaryOnce(t *testing.T) {
	run(t, shop("min: 2, rollout: {canary: {duration: 30s, min_requests: 300}}"), func(s site) {
		defer s.StartClients("shop").Stop()
		output := s.expect(0, "deploy shop shop:v2")
		s.wantLines(output, `shop: waiting up to \w+ for the canary to serve clients`, 1)
		s.wantLines(output, `shop: waiting up to \w+ for the canary to get 300 requests .* it has had \d+`, 1)
	})
}

func TestPipeNamesTheWaitForResponses(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
		defer s.startPatientClients(time.Second, "/orders")()
		output := s.expect(5, "deploy shop shop:v2")
		if want := regexp.MustCompile(`shop: waiting up to \w+ for responses, because \d+ requests`); !want.MatchString(output) {
			t.Errorf("got %q, want a match of %s", output, want)
		}
	})
}

func TestPipeNamesTheWaitForAFirstClient(t *testing.T) {
	run(t, shop("min: 4, rollout: {max_surge: 100%}"), func(s site) {
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v1", "v1", "v2", "v2", "v2", "v2")
		time.Sleep(5 * time.Second)
		defer s.startPatientClients(13*time.Second, "/orders")() // the old droplets have the first turns

		s.wantLines(s.expect(0, "rollout status shop --follow"), `shop: waiting up to \w+ for .*client`, 1)
	})
}

func TestRollbackNamesTheFailingPath(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders/17"})
		defer s.startPatientClients(time.Second/4, "/orders/17?token=secret")()
		s.expect(5, "deploy shop shop:v2", " at /orders/*")
	})
}

func TestWorkerNamesItsWaitAndItsBasis(t *testing.T) {
	run(t, worker("v1", "command: [work]"), func(s site) {
		s.script("jobs", "v2", connectsAfter(time.Minute))
		output := s.expect(0, "deploy jobs shop:v2 --require-verified", "Checked only for exits: the workers run")
		s.wantLines(output, `jobs: waiting up to \w+ for jobs-\d to connect to a server`, 1)
	})
}

func TestWaitIsInTheOperationAndIsNoProblem(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		name := s.sendDeploy("v2", false)
		s.awaitVersions("v1", "v1", "v2", "v2")
		time.Sleep(10 * time.Second)

		const wait = "for the new droplets to stay healthy"
		s.expect(0, "rollout status shop", wait)
		if got := s.shown("rollout status shop"); !strings.Contains(got, wait) {
			t.Errorf("a terminal shows %q, want %q in it", got, wait)
		}
		if got := s.Conditions(); len(got) > 0 {
			t.Errorf("got the conditions %v, want none", got)
		}

		stream, err := pb.NewOperationServiceClient(s.Leader().Connect()).WatchOperation(s.Context(), &pb.WatchOperationRequest{Name: name})
		s.check(err)
		first, err := stream.Recv()
		s.check(err)
		if got := first.GetWait(); got.GetReason() != "min-healthy-time" || !got.GetEndTime().AsTime().After(time.Now()) {
			t.Errorf("got the wait %v, want one for min-healthy-time that ends later", got)
		}
		last, _ := toEnd(stream, nil)
		if got := last.GetEvidence(); len(got) != 1 || got[0].GetBasis() != "probes" {
			t.Errorf("got the evidence %v, want that of probes", got)
		}
	})
}

func TestCountsOfAWaitCostFewWrites(t *testing.T) {
	run(t, shop("min: 2, rollout: {canary: {duration: 10s, min_requests: 100000}}"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v2")
		time.Sleep(time.Minute)

		messages := map[string]bool{}
		for range 60 {
			messages[s.State().Report.Waits[0].Message] = true
			time.Sleep(time.Second)
		}
		if got := len(messages); got < 5 || got > 8 {
			t.Errorf("got %d messages in a minute, want one for every 10 seconds", got)
		}
	})
}

func TestJSONHasTheEvidenceOfLinkedPools(t *testing.T) {
	run(t, shop("min: 1, rollout: {guard: none}")+jobs("min: 1"), func(s site) {
		var result struct {
			Evidence []struct{ Pool, Basis string }
		}
		s.check(json.Unmarshal([]byte(s.expect(0, "deploy shop shop:v2 --require-verified -o json")), &result))
		var got []string
		for _, e := range result.Evidence {
			got = append(got, e.Pool+" "+e.Basis)
		}
		s.wantList("evidence", got, "shop health-checks", "jobs running")
	})
}
