package ingress

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestPlanWithdraws(t *testing.T) {
	own, other := record(1, "192.0.2.1"), record(9, "198.51.100.9")
	withdraw := func(s *scene) {
		s.dns(web1).Records[0].Leaving = true
		s.State.Settings.Ingress.DNS = nil
	}
	check(t, []test{
		{"beside another machine", func(s *scene) { withdraw(s); s.records(ago(time.Second), own, other) }, "delete 1"},
		{"not the only record", func(s *scene) { withdraw(s); s.records(ago(time.Second), own) }, "www.example.com []"},
		{"done", func(s *scene) { withdraw(s); s.records(ago(time.Second), other) }, "forget www.example.com"},
		{"not by an old list", func(s *scene) { withdraw(s); s.records(ago(20*time.Second), own, other) }, "records www.example.com"},
		{"not during a pause", func(s *scene) {
			withdraw(s)
			s.records(ago(time.Second), own, other)
			s.State.Pause = &inventory.Pause{}
		}, "note dns www.example.com withdrawn"},
	})
}
