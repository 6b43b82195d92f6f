package driver

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

func TestSessionsAreCutAfterOwnTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		first, later     string // results of checks
		timeout, elapsed time.Duration
		wantCut          bool
	}{
		"no timeout of its own":        {"L7TOUT", "L7TOUT", 0, hungAfter, true},
		"within the timeout":           {"L7TOUT", "L7TOUT", 2 * time.Minute, time.Minute, false},
		"after the timeout":            {"L7TOUT", "L7TOUT", 2 * time.Minute, 2 * time.Minute, true},
		"the listen queue has filled":  {"L7TOUT", "L4TOUT", 2 * time.Minute, time.Minute, false},
		"the listen queue stays full":  {"L7TOUT", "L4TOUT", 2 * time.Minute, 2 * time.Minute, true},
		"a healthy server vanishes":    {"L7OK", "L4TOUT", 2 * time.Minute, time.Second, true},
		"a slow one without a timeout": {"L7TOUT", "L4TOUT", 0, time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			timeouts := map[string]time.Duration{"web": test.timeout}
			row := runtime.Row{Proxy: "web", Key: "web/www-1", Status: "DOWN", Check: test.first}
			began := time.Now()
			slow, _ := slowServers{}.after(&stats.Reading{At: began, Servers: []runtime.Row{row}}, timeouts)

			row.Check = test.later
			slow, _ = slow.after(&stats.Reading{At: began.Add(test.elapsed), Servers: []runtime.Row{row}}, timeouts)
			if got := isUnresponsive(&row, slow, true); got != test.wantCut {
				t.Errorf("its sessions are cut: got %t, want %t", got, test.wantCut)
			}
		})
	}
}
