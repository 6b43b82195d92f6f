package inventory

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestFeatures: nodes of different versions know from features.txt what the others ignore. It has all that files can set and that
// MinLevel lacks.
func TestFeatures(t *testing.T) {
	known := featuresOfMinLevel(t)
	var missing []string
	for _, path := range slices.Concat(membersOf("pools/", reflect.TypeFor[PoolSpec]()), membersOf("settings/", reflect.TypeFor[Settings]())) {
		if featureNumbers[path] == 0 && !slices.Contains(known, path) {
			missing = append(missing, path)
		}
	}
	if len(missing) == 0 {
		return
	}
	if !*update {
		t.Fatalf("features.txt lacks %q: go test ./inventory -run TestFeatures -update adds them", missing)
	}
	if err := os.WriteFile("features.txt", []byte(featureList+strings.Join(missing, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

// membersOf returns the paths of all members of a type, which begin with path. Lists and maps are whole: elements of lists get no new members.
func membersOf(path string, t reflect.Type) (all []string) {
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if !f.IsExported() || f.Anonymous || name == "-" {
			continue
		}
		member, of := path+name, f.Type
		if of.Kind() == reflect.Pointer {
			of = of.Elem()
		}
		all = append(all, member)
		if isObject(of) {
			all = append(all, membersOf(member+".", of)...)
		}
	}
	return all
}

// pretendNewFeatures replaces features.txt for one test, which must not be parallel.
func pretendNewFeatures(t *testing.T, paths ...string) {
	actual := featureNumbers
	t.Cleanup(func() { featureNumbers = actual })
	featureNumbers = parseFeatures(strings.Join(paths, "\n"))
}

func TestFeaturesBeyond(t *testing.T) {
	pretendNewFeatures(t, "pools/backend.timeout", "pools/template.backups")
	st := NewState()
	st.Pools.Set("web", &Pool{PoolSpec: PoolSpec{Name: "web", Template: Template{Backups: true}, Backend: Backend{Port: 80, Timeout: 7}}})

	for level, want := range map[int][]string{
		MinLevel:     {"backend.timeout of pool web", "template.backups of pool web"},
		MinLevel + 1: {"template.backups of pool web"},
		MinLevel + 2: nil,
	} {
		if diff := cmp.Diff(want, st.FeaturesBeyond(level)); diff != "" {
			t.Errorf("level %d (-want +got):\n%s", level, diff)
		}
	}
}

func TestEarlierBuilds(t *testing.T) {
	for level, want := range map[int]bool{0: true, MinLevel - 1: true, MinLevel: false, MinLevel + 1: false} {
		st := NewState()
		st.Nodes.Set("lb-1", &Node{Name: "lb-1", Version: "1", Features: level})
		st.Members.Set("lb-2", &Member{Name: "lb-2"}) // it is down
		if got := st.EarlierBuilds(); (got != nil) != want {
			t.Errorf("level %d: got %+v, want an earlier build: %t", level, got, want)
		}
	}
}

func TestVersionSkew(t *testing.T) {
	pretendNewFeatures(t, "droplets/protected", "pools/paused",
		"pools/backend.sticky_cookie", "pools/backend.timeout", "pools/template.backups", "settings/ingress.max_header_kib")
	keys := KeysOf("test")
	pool := &Pool{PoolSpec: PoolSpec{Name: "web", Template: Template{Backups: true}, Backend: Backend{Timeout: 7}}}
	state := NewState()
	state.Pools.Set("web", pool)
	state.Leader.Name = "lb-1"
	next := *pool
	next.Paused, next.Backend.StickyCookie, next.Backend.Port = &Pause{Reason: "x"}, "SRV", 8080
	protected := &Droplet{Pool: "web", Name: "web-1", Protected: true}
	ops := []Op{Overwrite(keys, &next, 0), Overwrite(keys, protected, 0), Overwrite(keys, &Settings{Limits: Limits{LeavePercent: 9}, Ingress: Ingress{MaxHeaderKiB: 32}}, 0)}

	known := &Node{Name: "lb-3", Features: KnownFeatures(), Version: "2"}
	for name, test := range map[string]struct {
		nodes                []*Node
		asked, of, inventory string
	}{
		"all are new": {nodes: []*Node{known, {Name: "lb-4", Features: KnownFeatures() + 1}}},
		"an older version leads": {
			nodes: []*Node{known, {Name: "lb-1", Version: "1", Features: MinLevel + 2}},
			asked: "backend.sticky_cookie of pool web, ingress.max_header_kib", of: "lb-1 (1, the leader)",
			inventory: "backend.timeout of pool web, template.backups of pool web",
		},
		"the oldest is there": {
			nodes: []*Node{known, {Name: "lb-2", Version: "0", Features: MinLevel}},
			asked: "protected of droplets/web-1, paused of pool web, backend.sticky_cookie of pool web, ingress.max_header_kib", of: "lb-2 (0)",
			inventory: "backend.timeout of pool web, template.backups of pool web",
		},
	} {
		st := *state
		for _, n := range test.nodes {
			st.Nodes.Set(n.Name, n)
		}
		text := func(features string) string {
			if features == "" {
				return ""
			}
			return "an older version of doproxy, which ignores " + features + ", runs on " + test.of
		}
		for want, got := range map[string]*VersionSkew{text(test.asked): st.SkewOf(ops), text(test.inventory): st.Skew()} {
			if said := got; said == nil && want != "" || said != nil && said.Text(st.Leader.Name) != want {
				t.Errorf("%s: got %+v, want %q", name, said, want)
			}
		}
		if o := st.SkewOf([]Op{Overwrite(keys, pool, 0), {Key: keys.Pool("web"), Delete: true}}); o != nil {
			t.Errorf("%s: %+v of a record that stays as it is", name, o)
		}
	}
}
