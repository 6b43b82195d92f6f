package output

import (
	"strings"
	"testing"
)

// A terminal that got narrower has broken the lines drawn before into more rows.
func TestAreaAfterAResize(t *testing.T) {
	var out strings.Builder
	a := &Area{W: &out}
	a.Draw(Style{Width: 80, Height: 24}, []string{strings.Repeat("x", 80), "", "short"})
	out.Reset()
	a.Draw(Style{Width: 30, Height: 24}, []string{"short"})
	if want := "\x1b[5A"; !strings.Contains(out.String(), want) {
		t.Errorf("it goes up by %q, want %q", out.String(), want)
	}
}
