package dosim

import "testing"

func TestEncodeTwice(t *testing.T) {
	if got, want := encodeTwice("a — é"), "a \u00e2\u0080\u0094 \u00c3\u00a9"; got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}
