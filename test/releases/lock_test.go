package releases_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// asOperator creates the token of an operator who may deploy to all pools, and returns the flag that uses it.
func (s site) asOperator(name string) string {
	s.t.Helper()
	token := filepath.Join(s.t.TempDir(), "token")
	command := "token create --role operator --allow-apply --name " + name + " --output-file " + token
	for _, p := range s.State().SortedPools() {
		command += " --pool " + p.Name
	}
	s.expect(0, command)
	return " --token-file " + token
}

func (s site) wantGeneration(pool string, want int64) {
	s.t.Helper()
	got := int64(1)
	if r := s.State().Rollouts.Get(pool); r != nil {
		got = r.Generation
	}
	if got != want {
		s.t.Errorf("pool %s is at generation %d, want %d", pool, got, want)
	}
}

//test:tier core
func TestLockRejectsReleasesOfOtherCallers(t *testing.T) {
	asStaging := strings.NewReplacer("name: shop", "name: staging", "shop.test", "staging.test", ":v1", ":v2")
	run(t, shop("min: 1")+asStaging.Replace(shop("min: 1")), func(s site) {
		alice := s.asOperator("alice")
		ci := s.asOperator("ci")
		s.expect(0, "maintenance on shop"+alice)
		s.expect(0, "rollout pause shop --reason moving"+alice, "is locked by token:alice", "doproxy rollout resume shop")
		before := s.State().Pools.Get("shop").Mod

		for _, command := range []string{
			"deploy shop shop:v2" + ci,
			"deploy shop shop:v2 --dry-run" + ci,
			"deploy shop shop:v2", // an admin must unlock it first
			"deploy shop --from staging" + ci,
			"apply -f " + s.file("pools:\n"+strings.Replace(shop("min: 2"), ":v1", ":v2", 1)) + ci,
			"secret set shop -f " + s.file("DB=rotated") + ci,
			"secret delete shop DB" + ci,
			"rollout restart shop" + ci,
		} {
			s.expect(4, command, "locked by token:alice", "moving", "doproxy rollout resume shop")
		}
		if got := s.State().Pools.Get("shop").Mod; got != before {
			s.t.Errorf("the pool is at revision %d, want it unchanged at %d", got, before)
		}
		s.wantGeneration("shop", 1)
	})
}

//test:tier core
func TestLockLastsUntilItsOwnerResumes(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		alice := s.asOperator("alice")
		ci := s.asOperator("ci")
		s.expect(0, "rollout pause shop --dry-run"+ci, "would be locked")
		s.expect(0, "rollout pause shop --reason moving"+alice)
		s.expect(0, "rollout pause shop --reason mine"+ci, "locked by token:alice", "moving")

		s.expect(0, "secret set shop -f "+s.file("DB=rotated")+alice)
		s.expect(0, "apply -f "+s.file("pools:\n"+strings.Replace(shop("min: 1"), ":v1", ":v2", 1))+alice, "Success")
		s.wantList("serving", s.serving(), "v2")
		for _, command := range []string{"status", "rollout status shop"} {
			s.wantMatch(command, s.expect(0, command), `locked by token:alice at \d.*: moving`)
		}

		s.expect(8, "rollout resume shop"+ci, "ask token:alice or an admin")
		s.expect(0, "rollout resume shop --dry-run"+alice, "would be unlocked")
		s.expect(4, "deploy shop shop:v3"+ci, "locked")
		s.expect(0, "rollout resume shop"+alice, "is unlocked")
		s.expect(0, "deploy shop shop:v3"+ci)
		s.wantNone(s.expect(0, "status"), "releases are locked")

		events := s.expect(0, "events shop --since 1h", "rollout.locked", "is locked by token:alice", "rollout.unlocked")
		s.wantNone(events, "mine")
	})
}

func TestLockAllowsWhatStartsNoRelease(t *testing.T) {
	run(t, shop("min: 1, max: 3"), func(s site) {
		alice := s.asOperator("alice")
		ci := s.asOperator("ci")
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, "rollout pause shop"+alice)

		s.expect(0, "deploy shop shop:v2"+ci)
		s.expect(0, "apply -f "+s.file("pools:\n"+strings.Replace(shop("min: 1, max: 2"), ":v1", ":v2", 1))+ci)
		s.expect(0, "scale shop=2"+ci)
		s.expect(0, "rollback shop"+ci)
		s.wantList("serving", s.serving(), "v1", "v1")

		s.script("shop", "v3", failsAll)
		defer s.StartClients("shop").Stop()
		s.expect(5, "deploy shop shop:v3"+alice, "rolled back")
		s.expect(4, "deploy shop shop:v4"+ci, "locked")
		s.expect(0, "rollout resume shop", "is unlocked") // by an admin
	})
}

func TestLockOfLinkedPoolRejectsReleasesOfItsSource(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		alice := s.asOperator("alice")
		ci := s.asOperator("ci")
		s.expect(0, "rollout pause jobs"+alice)

		s.expect(4, "deploy shop shop:v2"+ci, "pool jobs is locked by token:alice", "doproxy rollout resume jobs")
		s.wantGeneration("shop", 1)
		s.expect(0, "rollout restart shop"+ci)
		s.expect(0, "deploy shop shop:v2"+alice)
		s.wantList("workers", s.running("jobs"), "v2")
	})
}

func TestResumingTheOwnersRolloutKeepsTheLock(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		alice := s.asOperator("alice")
		ci := s.asOperator("ci")
		s.expect(0, "rollout pause shop"+alice)
		s.expect(0, "deploy shop shop:v2 --no-wait"+alice)
		s.expect(0, "rollout pause shop"+alice, "is paused")
		time.Sleep(time.Minute)
		s.wantList("serving", s.serving(), "v1")

		s.expect(0, "rollout resume shop"+alice, "continues", "stays locked")
		s.wantList("serving after the pause", s.serving(), "v2")
		s.expect(4, "deploy shop shop:v3"+ci, "locked")
	})
}

func TestKeyRotationSkipsALockedPool(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "rollout pause shop"+s.asOperator("alice"))
		output, _ := s.try("secret rotate-key --yes")
		s.wantMatch("output", output, "it is locked by token:alice")
		s.wantGeneration("shop", 1)
	})
}
