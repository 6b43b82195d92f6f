//test:schedule quiet
package membership

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

func TestNextChange(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	l := limits{stableAfter: 3 * time.Second, deadAfter: time.Minute}
	server := func(id string, suffrage raft.ServerSuffrage, isHealthy bool, since, silence time.Duration) serverHealth {
		return serverHealth{
			server: raft.Server{ID: raft.ServerID(id), Suffrage: suffrage}, isHealthy: isHealthy,
			since: now.Add(-since), heardAt: now.Add(-silence),
		}
	}
	voter := func(id string) serverHealth { return server(id, raft.Voter, true, time.Hour, 0) }
	deadVoter := func(id string) serverHealth { return server(id, raft.Voter, false, time.Hour, time.Hour) }
	follower := func(id string, since time.Duration) serverHealth {
		return server(id, raft.Nonvoter, true, since, 0)
	}
	deadFollower := server("z", raft.Nonvoter, false, time.Hour, time.Hour)
	for name, c := range map[string]struct {
		servers []serverHealth
		want    change
	}{
		"three healthy voters":                        {[]serverHealth{voter("a"), voter("b"), voter("c")}, change{}},
		"a follower that is stable votes":             {[]serverHealth{voter("a"), follower("b", 3*time.Second)}, change{promote: "b"}},
		"one that has just come does not":             {[]serverHealth{voter("a"), follower("b", 2*time.Second)}, change{}},
		"nor one that is ill":                         {[]serverHealth{voter("a"), server("b", raft.Nonvoter, false, time.Hour, 0)}, change{}},
		"one at a time":                               {[]serverHealth{voter("a"), follower("b", time.Hour), follower("c", time.Hour)}, change{promote: "b"}},
		"five vote":                                   {[]serverHealth{voter("a"), voter("b"), voter("c"), voter("d"), voter("e"), follower("f", time.Hour)}, change{}},
		"a dead voter beside three is removed":        {[]serverHealth{deadVoter("a"), voter("b"), voter("c"), voter("d")}, change{remove: "a"}},
		"one of three is not":                         {[]serverHealth{deadVoter("a"), voter("b"), voter("c")}, change{}},
		"a silent voter is not dead yet":              {[]serverHealth{server("a", raft.Voter, false, time.Hour, time.Minute), voter("b"), voter("c"), voter("d")}, change{}},
		"followers go first":                          {[]serverHealth{deadVoter("a"), voter("b"), voter("c"), voter("d"), deadFollower}, change{remove: "z"}},
		"a dead follower beside three voters goes":    {[]serverHealth{voter("a"), voter("b"), voter("c"), deadFollower}, change{remove: "z"}},
		"one beside two stays":                        {[]serverHealth{voter("a"), voter("b"), deadFollower}, change{}},
		"a place is filled before a voter is removed": {[]serverHealth{deadVoter("a"), voter("b"), voter("c"), voter("d"), follower("e", time.Hour)}, change{promote: "e"}},
	} {
		if got := nextChange(c.servers, now, l); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// TestServerHealth: a server that misses one question is as well as it was; one that is
// silent, or lacks too much, is not.
func TestServerHealth(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	answer := func(term, index uint64, contact int64) *storev1.GetProgressResponse {
		return &storev1.GetProgressResponse{LastTerm: term, LastIndex: index, LastContactMs: contact}
	}
	var s serverHealth
	for i, step := range []struct {
		answer    *storev1.GetProgressResponse
		second    int
		isHealthy bool
		since     int
	}{
		{nil, 0, false, 0},
		{answer(7, 5000, 20), 1, true, 1},
		{nil, 2, true, 1},
		{nil, 3, false, 3},
		{answer(7, 5000, 20), 4, true, 4},
		{answer(6, 5000, 20), 5, false, 5},   // nothing of this term
		{answer(7, 3999, 20), 6, false, 5},   // it lacks more than 1000
		{answer(7, 4000, 20), 7, true, 7},    // it lacks 1000
		{answer(7, 5000, -1), 8, false, 8},   // it has heard of no leader
		{answer(7, 5000, 2000), 9, false, 8}, // for too long
	} {
		s = s.next(raft.Server{ID: "a"}, step.answer, 7, 5000, at(step.second))
		if s.isHealthy != step.isHealthy || !s.since.Equal(at(step.since)) {
			t.Errorf("step %d: healthy %t since second %v", i, s.isHealthy, s.since.Sub(start).Seconds())
		}
	}
}
