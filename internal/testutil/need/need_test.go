package need_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

type recorder struct {
	testing.TB

	outcome string
}

func (r *recorder) Skipf(format string, args ...any) {
	r.outcome = "skip: " + fmt.Sprintf(format, args...)
}
func (r *recorder) Fatalf(format string, args ...any) {
	r.outcome = "fail: " + fmt.Sprintf(format, args...)
}

func TestMissingProgram(t *testing.T) {
	t.Setenv("DOPROXY_BIN", t.TempDir())
	t.Setenv(need.TierVariable, "")
	for required, want := range map[string]string{"": "skip", "yes": "fail"} {
		t.Setenv("DOPROXY_PROGRAMS_REQUIRED", required)
		for _, c := range []struct {
			find         func(testing.TB, string) string
			name, target string
		}{
			{need.Built, "etcd", "bin/etcd"},
			{need.Built, "dosim", "build"},
			{need.Built, "released/1a135a5/doproxy", "released"},
			{need.Installed, "no-such-program", "test-dependencies"},
		} {
			r := &recorder{TB: t}
			c.find(r, c.name)
			if !strings.HasPrefix(r.outcome, want) || !strings.HasSuffix(r.outcome, "`make "+c.target+"`") {
				t.Errorf("%s: got %q, want a %s that names make %s", c.name, r.outcome, want, c.target)
			}
		}
	}
}

func TestCoreTierRejectsWhatItLacks(t *testing.T) {
	for tier, want := range map[string]string{
		"core": "fail: this test needs a browser, which the core tier lacks: put `//test:tier full (a browser)` above it",
		"full": "",
		"":     "",
	} {
		t.Setenv(need.TierVariable, tier)
		r := &recorder{TB: t}
		need.FullTier(r, "a browser")
		if r.outcome != want {
			t.Errorf("in the tier %q: got %q, want %q", tier, r.outcome, want)
		}
	}
}

func TestCoreTierRejectsProgramsOfOtherTiers(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "promtool"), nil, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DOPROXY_BIN", dir)
	t.Setenv("PATH", dir)

	const rejection = "fail: this test needs promtool, which the core tier lacks: put `//test:tier full (promtool)` above it"
	for _, c := range []struct{ tier, corePrograms, want string }{
		{"core", "etcd promtool-old", rejection},
		{"core", "etcd promtool", ""},
		{"full", "etcd", ""},
	} {
		t.Setenv(need.TierVariable, c.tier)
		t.Setenv(need.CoreProgramsVariable, c.corePrograms)
		for name, find := range map[string]func(testing.TB, string) string{"Built": need.Built, "Installed": need.Installed} {
			r := &recorder{TB: t}
			find(r, "promtool")
			if r.outcome != c.want {
				t.Errorf("%s in the %s tier, with the core programs %q: got %q, want %q", name, c.tier, c.corePrograms, r.outcome, c.want)
			}
		}
	}
}

func TestSample(t *testing.T) {
	for matrices, want := range map[string]string{"sample": "[1 4]", "all": "[1 2 3 4 5]", "": "[1 2 3 4 5]"} {
		t.Setenv("DOPROXY_TEST_MATRICES", matrices)
		if got := fmt.Sprint(need.Sample([]int{1, 2, 3, 4, 5}, 3)); got != want {
			t.Errorf("with the matrices %q: got %s, want %s", matrices, got, want)
		}
	}
}
