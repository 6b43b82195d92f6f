package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

// parseBeside parses a pool file in a folder that also has some other files.
func parseBeside(t *testing.T, text string, files map[string]string) []Pool {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pools, err := ParsePools(filepath.Join(dir, "pools.yml"), []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return pools
}

func TestOwnKeyReplacesTheMergedOne(t *testing.T) {
	files := map[string]string{"prod": "HOST=production-1\nONLY=production-2\n", "stg": "HOST=staging-host\n"}
	for name, test := range map[string]struct {
		first, second string
		env, secrets  map[string]string
	}{
		"env_file":     {"&c {image: a, env_file: prod}", "{<<: *c, env_file: stg}", map[string]string{"HOST": "staging-host"}, nil},
		"secrets_file": {"&c {image: a, secrets_file: prod}", "{<<: *c, secrets_file: stg}", nil, map[string]string{"HOST": "staging-host"}},
		"in env":       {"{image: a, env: &e {A: a, B: a}}", "{image: a, env: {<<: *e, A: b}}", map[string]string{"A": "b", "B": "a"}, nil},
		"a list": {
			"{image: a, env: &e {A: a, B: a}}", "{image: a, env: {<<: [{A: b}, *e]}}", map[string]string{"A": "b", "B": "a"}, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			const file = "pools:\n- {name: prod, template: {container: %s}}\n- {name: stg, template: {container: %s}}\n"
			got := parseBeside(t, fmt.Sprintf(file, test.first, test.second), files)[1].Template.Container
			if diff := cmp.Diff(test.env, got.Env); diff != "" {
				t.Errorf("env (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(test.secrets, got.Secrets); diff != "" {
				t.Errorf("secrets (-want +got):\n%s", diff)
			}
		})
	}
}

// drawMapping returns a mapping in flow style, which may merge the anchors m0 to those before m<anchors>.
func drawMapping(t *rapid.T, anchors, depth int) string {
	var entries []string
	for _, key := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b", "c", "a_file"}), 0, 3, rapid.ID).Draw(t, "keys") {
		value := fmt.Sprint("v", rapid.IntRange(0, 99).Draw(t, "value"))
		if depth > 0 && rapid.Bool().Draw(t, "is nested") {
			value = drawMapping(t, anchors, depth-1)
		}
		entries = append(entries, key+": "+value)
	}
	if anchors > 0 {
		alias := rapid.Map(rapid.IntRange(0, anchors-1), func(i int) string { return fmt.Sprint("*m", i) })
		merged := "[" + strings.Join(rapid.SliceOfN(alias, 1, 3).Draw(t, "aliases"), " , ") + " ]"
		entries = append(entries, "<<: "+rapid.OneOf(alias, rapid.Just(merged)).Draw(t, "merged")+" ")
	}
	return "{" + strings.Join(rapid.Permutation(entries).Draw(t, "order"), ", ") + "}"
}

// Merges are resolved before any key is decoded, so what holds for these keys holds for all.
func TestMergesAreThoseOfYAML(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var text strings.Builder
		for i := range rapid.IntRange(1, 4).Draw(t, "mappings") {
			fmt.Fprintf(&text, "- &m%d %s\n", i, drawMapping(t, i, 2))
		}
		var want, got any
		if err := yaml.Unmarshal([]byte(text.String()), &want); err != nil {
			t.Fatal(err)
		}

		flat := documents(newProblems(""), []byte(text.String()))[0]
		if hasMerge(flat) {
			t.Errorf("got a key << after reading\n%s", &text)
		}
		if err := flat.Decode(&got); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s(-want +got):\n%s", &text, diff)
		}
	})
}

func hasMerge(n *yaml.Node) bool {
	for _, child := range n.Content {
		if isMerge(child) || hasMerge(child) {
			return true
		}
	}
	return false
}

func TestBadMergesAreErrors(t *testing.T) {
	var chain strings.Builder
	chain.WriteString("- &m0 {k0: v}\n")
	for i := range 3000 {
		fmt.Fprintf(&chain, "- &m%d {<<: *m%d, k%[1]d: v}\n", i+1, i)
	}
	for text, want := range map[string]string{
		"pools: [{name: a, <<: b}]": "pools[0].<<: merges a value that is not a mapping",
		"pools: [{name: a, template: {container: {image: a, env: {<<: [b]}}}}]": "env.<<: merges a value that is not a mapping",
		"pools: [&a {name: a, <<: *a}]":                                         "merges",
		"pools:\n" + chain.String():                                             "is too large",
	} {
		if _, err := ParsePools("pools.yml", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.60s: got %.200v, want %q", text, err, want)
		}
	}
}
