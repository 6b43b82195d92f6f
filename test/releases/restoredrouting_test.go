package releases_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestRestoredRedirectStillWaits(t *testing.T) {
	for name, tc := range map[string]struct {
		before string
		ofNew  int
	}{
		"a new name": {asBefore, http.StatusBadRequest},
		"a swap":     {beforeSwap, http.StatusPermanentRedirect},
	} {
		t.Run(name, func(t *testing.T) {
			var backup string
			rejectsNew := dosim.Behaviour{AllowedHosts: oldName}
			run(t, withoutMigration(namedPool("v1", tc.before)), func(s site) {
				s.script("shop", "v1", rejectsNew)
				s.expect(4, s.applyPools(withoutMigration(namedPool("v1", renamed))))
				backup = s.Doproxy("backup", "--secrets")
			})
			runEmpty(t, 1, rejectsNew, func(s site) {
				s.expect(0, "restore --yes -f "+s.file(backup))
				time.Sleep(time.Minute)
				s.wantHosts(http.StatusOK, tc.ofNew)

				s.expect(0, "deploy shop shop:v2")
				time.Sleep(time.Minute)
				s.wantHosts(http.StatusPermanentRedirect, http.StatusOK)
			})
		})
	}
}

func (s site) wantWeights(want string) {
	s.t.Helper()
	if got := s.State().Pools.Get("blue").SplitWeights().String(); got != want {
		s.t.Errorf("got the weights %s, want %s", got, want)
	}
}

func TestRestoredWeightsSurviveTheFile(t *testing.T) {
	const shifted = "blue 70%, green 30%"
	pools := routed("blue", "hosts: [shop.test], split: [{pool: green}]", "min: 1") + routed("green", "target_only: true", "min: 1")
	restoreAndApply := func(s site, backup string) {
		s.expect(0, "restore --yes -f "+s.file(backup))
		s.wantWeights(shifted)
		s.expect(0, "restore --yes -f "+s.file(backup), "Nothing to restore")
		s.expect(0, s.applyPools(pools))
		s.wantWeights(shifted)
	}

	var backup string
	run(t, pools, func(s site) {
		s.expect(0, "traffic blue green=10 --force")
		s.expect(0, "traffic blue green=30 --force")
		backup = s.Doproxy("backup", "--secrets")
		s.expect(0, "traffic blue green=80 --force")
		restoreAndApply(s, backup)
	})
	run(t, pools, func(s site) { restoreAndApply(s, backup) })
	runEmpty(t, 1, works, func(s site) {
		s.expect(2, "restore --yes -f "+s.file(strings.Replace(backup, `{"blue":100}`, `{"red":100}`, 1)), "declared_weights")
		restoreAndApply(s, backup)

		s.expect(0, "traffic blue --rollback")
		s.wantWeights("blue 90%, green 10%")
		s.expect(0, s.applyPools(strings.Replace(pools, "pool: green", "pool: green, weight: 5", 1)))
		s.wantWeights("blue 95%, green 5%")
	})
}
