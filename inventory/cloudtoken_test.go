package inventory

import (
	"bytes"
	"testing"
)

func TestCloudTokenChain(t *testing.T) {
	var chain *CloudToken
	tokens := []string{"token-a", "token-b", "token-a", "token-c", "token-b"}
	for i, next := range tokens[1:] {
		var err error
		if chain, err = chain.Rotate(tokens[i], next); err != nil || bytes.Contains(chain.Rotations[i], []byte(next)) {
			t.Fatalf("rotation %d: %q, %v", i, chain.Rotations[i], err)
		}
		for _, held := range tokens[:i+2] {
			if got := chain.Resolve(held); got != next {
				t.Errorf("after rotation %d, %s resolves to %s, want %s", i, held, got, next)
			}
		}
	}
	for _, unrelated := range []string{"", "token-d"} {
		if got := chain.Resolve(unrelated); got != unrelated {
			t.Errorf("%q resolves to %s", unrelated, got)
		}
	}
}
