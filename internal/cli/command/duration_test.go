package command

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
)

// A time that is no time is refused with examples, and the former one stays.
func TestDurationFlag(t *testing.T) {
	d := time.Hour
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	DurationFlag(f, &d, "since", "")
	for _, text := range []string{"24", "2026-12-24", "yesterday", "1mo"} {
		if err := f.Set("since", text); err == nil || !strings.Contains(err.Error(), "must be a duration such as 30s, 5m, 3h or 2d") || d != time.Hour {
			t.Errorf("%s: %v, %s", text, err, d)
		}
	}
	if err := f.Set("since", "1d12h"); err != nil || d != 36*time.Hour {
		t.Errorf("1d12h: %v, %s", err, d)
	}
}
