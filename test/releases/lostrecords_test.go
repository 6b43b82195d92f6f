package releases_test

import (
	"slices"
	"testing"
	"time"
)

// In these tests, the request arrives before the leader has adopted the droplets again.

func TestDeployReplacesDropletsWhoseRecordsHaveJustVanished(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.DeleteRecords("droplets/")
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(10 * time.Minute)

		s.wantList("serving", s.serving(), "v2", "v2")
		s.wantList("workers", s.running("jobs"), "v2")
	})
}

func TestBadDeployIsRolledBackWhenRecordsHaveJustVanished(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.script("shop", "v2", crashes)
		s.DeleteRecords("droplets/")
		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(10 * time.Minute)

		s.expect(0, "rollout history shop", "revert: the template of generation 1 again")
		s.wantList("serving", s.serving(), "v1", "v1")
		s.wantList("workers", s.running("jobs"), "v1")
	})
}

func TestRestartReplacesDropletsWhoseRecordsHaveJustVanished(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		old := s.servers()
		s.DeleteRecords("droplets/")
		s.expect(0, "rollout restart shop --no-wait")
		time.Sleep(10 * time.Minute)

		s.wantList("serving", s.serving(), "v1", "v1")
		if got := s.servers(); slices.ContainsFunc(got, func(name string) bool { return slices.Contains(old, name) }) {
			s.t.Errorf("got servers %v, want none of %v", got, old)
		}
	})
}
