package routing

import (
	"slices"
	"testing"
)

func TestSwapOf(t *testing.T) {
	for name, tc := range map[string]struct {
		sources map[string][]string
		want    []string
	}{
		"one move":            {map[string][]string{"a": {"b"}}, nil},
		"a chain":             {map[string][]string{"a": {"b"}, "b": {"c"}}, nil},
		"two pools":           {map[string][]string{"a": {"b"}, "b": {"a"}}, []string{"a", "b"}},
		"three pools":         {map[string][]string{"a": {"c"}, "b": {"a"}, "c": {"b"}}, []string{"a", "b", "c"}},
		"a pool beside it":    {map[string][]string{"a": {"b", "c"}, "b": {"a"}, "d": {"a"}}, []string{"a", "b"}},
		"from another's swap": {map[string][]string{"a": {"b"}, "b": {"c"}, "c": {"b"}}, nil},
	} {
		if got := SwapOf("a", func(pool string) []string { return tc.sources[pool] }); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
