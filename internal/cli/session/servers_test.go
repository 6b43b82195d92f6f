package session

import (
	"strings"
	"testing"
)

func TestMergeServers(t *testing.T) {
	for before, want := range map[string]string{
		"203.0.113.1:7475 192.0.2.9:7475":     "203.0.113.4:7475 192.0.2.9:7475",
		"lb.test:1 10.0.0.1:2 203.0.113.4:99": "203.0.113.4:99 192.0.2.9:99 lb.test:1 10.0.0.1:2",
		"localhost:7475 198.51.100.1:7475":    "localhost:7475 198.51.100.1:7475",
	} {
		if got := strings.Join(MergeServers(strings.Fields(before), []string{"203.0.113.4", "192.0.2.9"}), " "); got != want {
			t.Errorf("%s became %s, want %s", before, got, want)
		}
	}
}
