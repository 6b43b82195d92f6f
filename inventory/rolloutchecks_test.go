package inventory

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func checksOf(checks ...RolloutCheck) *RolloutPolicy { return &RolloutPolicy{Checks: &checks} }

func TestRolloutCheckViolations(t *testing.T) {
	type check = RolloutCheck
	for want, policies := range map[string][]*RolloutPolicy{
		"": {
			checksOf(), {MaxErrorRate: "1%"}, {MaxErrorRate: "2.5%"}, {MaxErrorRate: "99%"},
			checksOf(check{"/", ""}, check{"/a?q=a%20b", "200"}, check{"/a", "200-299,401"}, check{"/café", ""}, check{"/a%2Fb", ""}),
		},
		"checks[0].path: must be a path such as": {
			checksOf(check{}), checksOf(check{Path: "api"}), checksOf(check{Path: "https://a.test/"}), checksOf(check{Path: "//a.test/"}),
			checksOf(check{Path: "/a b"}), checksOf(check{Path: "/a#b"}), checksOf(check{Path: "/100%"}), checksOf(check{Path: "/?a\r\nb"}),
		},
		"checks[0].path: is too long":                                       {checksOf(check{Path: strings.Repeat("/a", 300)})},
		"checks[0].status: must be comma-separated":                         {checksOf(check{"/", "2xx"}), checksOf(check{"/", "600"})},
		"checks[0].status: has a range that no status is in: write 200-299": {checksOf(check{"/", "299-200"})},
		"checks[1].path: is a duplicate of checks[0]":                       {checksOf(check{"/", ""}, check{"/", "401"})},
		"checks: are too many: at most 5": {
			checksOf(check{Path: "/a"}, check{Path: "/b"}, check{Path: "/c"}, check{Path: "/d"}, check{Path: "/e"}, check{Path: "/f"}),
		},
		"max_error_rate: must be a percentage": {
			{MaxErrorRate: "25"}, {MaxErrorRate: "0.25"}, {MaxErrorRate: "0%"}, {MaxErrorRate: "100%"}, {MaxErrorRate: "NaN%"},
		},
	} {
		for _, policy := range policies {
			var found []string
			for _, v := range Checks.Violations(policy, nil) {
				found = append(found, v.Field+": "+v.Fix)
			}
			got := strings.Join(found, "\n")
			if !strings.HasPrefix(got, want) || (got == "") != (want == "") || len(found) > 1 {
				t.Errorf("%q %q: got %q, want %q", policy.checks(), policy.MaxErrorRate, got, want)
			}
		}
	}
}

func TestRolloutKeysWithoutEffect(t *testing.T) {
	policy := checksOf(RolloutCheck{Path: "/"})
	policy.MaxErrorRate = "10%"
	for name, test := range map[string]struct {
		spec PoolSpec
		want []string
	}{
		"worker":   {PoolSpec{Worker: true, Rollout: policy}, []string{"rollout.checks", "rollout.max_error_rate"}},
		"TCP pool": {PoolSpec{Backend: Backend{TCPPort: 5432}, Rollout: policy}, []string{"rollout.checks"}},
	} {
		var got []string
		for _, v := range test.spec.Violations() {
			if strings.HasPrefix(v.Field, "rollout.") {
				got = append(got, v.Field)
			}
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestWithMaxErrorRate(t *testing.T) {
	withRate := func(rate string) PoolSpec { return PoolSpec{Name: "web", Rollout: &RolloutPolicy{MaxErrorRate: rate}} }
	omitted := PoolSpec{Name: "web"}
	byDefault := new(Pool).MaxErrorRate()
	for name, test := range map[string]struct {
		stored *Pool
		spec   PoolSpec
		want   float64

		wantStored string
	}{
		"a new pool":              {spec: omitted, want: byDefault},
		"a new pool with its own": {spec: withRate("2.5%"), want: 0.025, wantStored: "2.5%"},
		"an older pool":           {stored: &Pool{PoolSpec: omitted}, spec: omitted, want: byDefault},
		"a stored rate":           {stored: &Pool{PoolSpec: withRate("7.5%")}, spec: withRate(""), want: 0.075, wantStored: "7.5%"},
		"the default, written":    {spec: withRate(defaultErrorRate), want: byDefault, wantStored: defaultErrorRate},
		"another rate":            {stored: &Pool{PoolSpec: withRate("10%")}, spec: withRate("50%"), want: 0.5, wantStored: "50%"},
		"a rebuilt pool":          {stored: &Pool{PoolSpec: omitted, Stopped: time.Unix(1, 0)}, spec: omitted, want: byDefault},
		"a worker":                {spec: PoolSpec{Name: "web", Worker: true}, want: byDefault},
	} {
		st := NewState()
		if test.stored != nil {
			st.Pools.Set("web", test.stored)
		}

		given := test.spec.maxErrorRateText()
		p := Pool{PoolSpec: st.WithMaxErrorRate(test.spec)}
		if got := p.maxErrorRateText(); got != test.wantStored {
			t.Errorf("%s: got the stored value %q, want %q", name, got, test.wantStored)
		}
		if got := p.MaxErrorRate(); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
		if got := test.spec.maxErrorRateText(); got != given {
			t.Errorf("%s: the argument now has %q, want %q", name, got, given)
		}
	}
}

func TestStagedBackendRecordsNewChecks(t *testing.T) {
	before := checksOf(RolloutCheck{Path: "/same"}, RolloutCheck{Path: "/changed"}, RolloutCheck{Path: "/pending"})
	after := checksOf(RolloutCheck{"/same", "200-299"}, RolloutCheck{"/changed", "401"}, RolloutCheck{Path: "/pending"}, RolloutCheck{Path: "/added"})
	pending := StagedBackend{Pool: "web", Former: Backend{Port: 79}, NewChecks: []string{"/pending", "/removed"}}
	reverted := pending
	reverted.Reverted = time.Unix(1, 0)

	for known, want := range map[*StagedBackend]string{
		nil: "[/changed /added]", &pending: "[/changed /pending /added]", &reverted: "[/changed /added]",
	} {
		st := stagingState(Backend{Port: 80}, known, "1", "1")
		st.Pools.Get("web").Rollout = before
		next := &Pool{PoolSpec: PoolSpec{Name: "web", Backend: Backend{Port: 81}, Rollout: after}}
		if got := fmt.Sprint(StageBackend(st, next, time.Unix(2, 0)).NewChecks); got != want {
			t.Errorf("after %+v: got %s, want %s", known, got, want)
		}
	}
}
