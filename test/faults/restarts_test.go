package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The faults during `doproxy node restart`.
var (
	slowRestart      = fault{name: "slow-restart", text: "Its agent restarts by request, and takes longer than its lease", begin: restartSlowly}
	restartPowerLoss = fault{name: "restart-power-loss", text: "Loses power during such a restart", begin: duringRestart(cutPower)}

	restartHAProxyCrash = fault{name: "restart-haproxy-crash", text: "Its HAProxy crashes during such a restart", begin: duringRestart(
		func(s *scene) func() {
			s.signal(s.target, "KILL", "haproxy")
			return func() {} // the next agent starts it
		})}
)

const (
	// restartGrace is how long a requested restart moves nothing while HAProxy accepts connections.
	restartGrace = 30 * time.Second
	// restartStep exceeds both ingress.fail_after and node_ttl.
	restartStep = 4 * time.Second
)

// holdRestart restarts the target's agent, and returns once its lease has been gone for some time. The next agent starts after release.
func (s *scene) holdRestart() (release func()) {
	s.writeFile(s.target.holdFile(), "")
	s.network.spawn(s.command(s.witness, "node restart --yes "+s.target.Name), filepath.Join(s.dir, "restart.log"))
	s.await("the lease of "+s.target.Name+" has expired", func() error {
		n, err := s.witness.api.GetNode(s.t.Context(), &pb.GetNodeRequest{Name: "nodes/" + s.target.Name})
		if n.GetStartTime() != nil {
			return errors.New("it still has a report")
		}
		return err
	})
	time.Sleep(restartStep)

	return func() {
		if err := os.Remove(s.target.holdFile()); err != nil {
			s.t.Error(err)
		}
	}
}

// restartSlowly lets the lease expire, and then keeps the new agent waiting for HAProxy's master process, while the worker serves.
func restartSlowly(s *scene) func() {
	signalMaster := func(signal string) {
		s.network.shell(fmt.Sprintf("kill -%s $(head -n 1 %s/haproxy.pid)", signal, s.target.dir))
	}
	release := s.holdRestart()
	signalMaster("STOP")
	release()
	time.Sleep(restartStep)
	signalMaster("CONT")
	return func() {}
}

// duringRestart begins a fault while the target's agent is away. The row's times count from then. The reserved IP must stay until the
// fault, and must not wait for the end of restartGrace.
func duringRestart(begin func(*scene) func()) func(*scene) func() {
	return func(s *scene) func() {
		requested := time.Now()
		release := s.holdRestart()
		if moves := s.cloud.moves(requested); len(moves) > 0 {
			s.t.Errorf("the reserved IP moved to %v before the fault, want it to stay", moves)
		}

		s.began = time.Now()
		end := begin(s)
		time.Sleep(time.Until(requested.Add(restartGrace)))
		if got := s.cloud.holder(); got == s.target.Name {
			s.t.Errorf("the reserved IP is still on %s when the restart's grace ends, want it moved", got)
		}
		return func() {
			release()
			end()
		}
	}
}
