package etcdhealth

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var start = time.Unix(1_800_000_000, 0)

func TestFillingIsReportedDaysAhead(t *testing.T) {
	const hourly = 1000 * 3600 // one autoscaled pool
	uncompacted := func(hour int64) int64 { return hour * hourly }
	for name, test := range map[string]struct {
		quota int64
		size  func(hour int64) int64
		want  string // in the first message
	}{
		"default":       {2 << 30, uncompacted, "72% of its quota of 2.0 GiB, and will be full within 7 days"},
		"unknown quota": {0, uncompacted, "72% of an assumed quota of 2.0 GiB"},
		"small quota":   {256 << 20, uncompacted, "within 3 days"},
		"nearly full":   {1000, func(int64) int64 { return 800 }, "80%"},
		"compacted":     {256 << 20, func(hour int64) int64 { return min(hour, 3) * hourly }, ""},
		"one burst":     {256 << 20, func(hour int64) int64 { return 1 + min(hour/50, 1)*100<<20 }, ""},
		"unknown size":  {1000, func(int64) int64 { return 0 }, ""},
	} {
		var h History
		got := ""
		for hour := int64(1); hour < 1000 && got == ""; hour++ {
			h.Observe(Status{Members: []Member{{}, {Size: test.size(hour), Quota: test.quota}}}, start.Add(time.Duration(hour)*time.Hour))
			for _, c := range h.ClusterConditions() {
				got = c.Message
			}
		}
		if !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestConditionsNeedLastingEvidence(t *testing.T) {
	var h History
	check := func(minute int, second State, size int64, want ...string) {
		t.Helper()
		h.Observe(Status{Members: []Member{
			{Name: "a", IsVoter: true, State: Healthy, Size: size, Quota: 100},
			{Name: "b", IsVoter: true, State: second},
			{Name: "learner", State: Unlisted},
		}}, start.Add(time.Duration(minute)*time.Minute))

		var got []string
		for _, c := range append(h.ClusterConditions(), h.NodeConditions("lb-1")...) {
			got = append(got, c.Key)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("minute %d (-want +got):\n%s", minute, diff)
		}
	}
	check(0, NoLeader, 1)
	check(1, Healthy, 1)
	check(2, NoLeader, 1)
	check(3, NoLeader, 1, "store.member_no_leader b")
	check(4, Unlisted, 1)
	check(9, Unlisted, 1, "store.member_unlisted b")
	check(10, Unknown, 90, "store.filling")
	check(20, Unknown, 0, "store.filling")
	check(21, Healthy, 10)
}

func TestFixesDependOnWhoInstalledEtcd(t *testing.T) {
	const launch = "`doproxy launch --name shop`"
	status := Status{Members: []Member{
		{Name: "full", IsVoter: true, State: Healthy, Size: 90, Quota: 100},
		{Name: "cut off", IsVoter: true, State: NoLeader},
		{Name: "new", IsVoter: true, State: Unlisted, Endpoint: "https://10.0.0.3:2379"},
		{ID: 0xab, IsVoter: true, State: Unlisted},
	}}
	for launchedAs, want := range map[string][]string{
		"":     {CompactionFlag, "peer port", "etcd.endpoints", "etcdctl member remove ab"},
		"shop": {"raise the quota", launch, launch, launch},
	} {
		h := History{LaunchedAs: launchedAs}
		h.Observe(status, start)
		h.Observe(status, start.Add(time.Hour))

		got := append(h.ClusterConditions(), h.NodeConditions("lb-1")...)
		if len(got) != len(want) {
			t.Fatalf("got %+v, want %d conditions", got, len(want))
		}
		for i, c := range got {
			if !strings.Contains(c.Fix, want[i]) {
				t.Errorf("launched as %q: %s: got the fix %q, want %q in it", launchedAs, c.Key, c.Fix, want[i])
			}
		}
	}
}
