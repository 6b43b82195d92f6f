package releases_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// TestFigureDeployWithWorker reports how long a deploy with a linked worker and its rollback take in simulated time. It is no
// testing.B benchmark, because testing/synctest needs a testing.T:
//
//	go test -run Figure -v ./test/releases | grep figure:
func TestFigureDeployWithWorker(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.SetContainer("shop:v2", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(10 * time.Second)})
		defer s.StartClients("shop").Stop()

		measure := func(command, version string) {
			time.Sleep(time.Minute)
			began := time.Now()
			s.expect(0, command)
			s.t.Logf("figure: %s takes %.1f s", command, time.Since(began).Seconds())

			s.wantList("serving", s.serving(), version, version)
			s.wantList("workers", s.running("jobs"), version)
		}
		measure("deploy shop shop:v2", "v2")
		measure("rollback shop", "v1")
	})
}
