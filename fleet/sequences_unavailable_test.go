package fleet

import (
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestDeployWithUnavailableDropletsBuysEachDropletOnce(t *testing.T) {
	for _, test := range []struct{ size, surge, unavailable int }{{1, 1, 1}, {2, 1, 1}, {3, 1, 1}, {3, 0, 1}, {4, 2, 2}} {
		t.Run(fmt.Sprintf("%+v", test), func(t *testing.T) {
			s := siteAfter(t, siteOptions{hasNoWorker: true}, "")
			web := *s.pool("web")
			web.Desired = test.size
			s.store(Write{Pool: &web})
			s.waitForBoot()
			s.runUntilRest()
			s.setSurge(&inventory.Amount{N: test.surge}, &inventory.Amount{N: test.unavailable})
			before := s.lastID

			s.act("deploy")
			s.runUntilRest()

			if got := int(s.lastID - before); got != test.size {
				t.Errorf("got %d more droplets, want %d", got, test.size)
			}
			if got, want := s.outcome(), "complete works:1"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
