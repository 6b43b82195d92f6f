package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// mostMemory is what an agent may have resident whatever strangers do.
const mostMemory = 150 << 20

// TestStrangers: whoever reaches a node's ports without any credential can neither
// fill its memory nor its table of files, nor slow other clients down. These come
// from the same address, and connect anew for each call. The other node, which
// nobody attacks, shows what a call takes on this machine at that time.
//
//test:schedule alone (it compares the response times of two nodes)
func TestStrangers(t *testing.T) {
	c := start(t, "--nodes", "2", "--desired", "100")
	c.follows(100)
	target, other := c.Nodes[0], c.Nodes[1]
	for _, n := range c.Nodes { // as a shell gives them
		if err := unix.Prlimit(n.PID, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1024, Max: 1024}, nil); err != nil {
			t.Fatal(err)
		}
	}
	// The attacker has a token of its own, and so a quota of its own.
	conn := c.connect(target.GRPC)
	defer conn.Close()
	attacker, err := pb.NewAccessServiceClient(conn).CreateToken(t.Context(), &pb.CreateTokenRequest{
		Token: &pb.Token{Name: "tokens/attacker", Role: pb.Role_ROLE_ADMIN},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range attacks {
		t.Run(a.name, func(t *testing.T) {
			peakMemory(t, target.PID) // which begins anew
			stop := a.start(t, target, attacker.Value)
			usual, attacked, local := &caller{t: t, cluster: c, address: other.GRPC}, &caller{t: t, cluster: c, address: target.GRPC}, &caller{t: t, cluster: c, address: "unix://" + target.Socket}
			callers := []*caller{usual, attacked, local}
			for end := time.Now().Add(time.Duration(a.count/a.rate+1) * time.Second); time.Now().Before(end) || len(usual.took) < 40; time.Sleep(10 * time.Millisecond) {
				for _, x := range callers {
					x.call()
				}
				callers = append(callers[1:], callers[0]) // the first has to wake up more
				if r, err := http.Get(target.Health + "/healthz"); err != nil {
					t.Errorf("the health port: %v", err)
				} else {
					r.Body.Close()
				}
			}
			peak := peakMemory(t, target.PID)
			t.Logf("%d MB; %s\nusual:    %s\nattacked: %s\nlocal:    %s", peak>>20, stop(), usual, attacked, local)
			if peak > mostMemory {
				t.Errorf("the agent took %d MB", peak>>20)
			}
			for _, x := range []*caller{attacked, local} {
				if x.quantile(0.5) > 2*usual.quantile(0.5) || x.quantile(0.9) > max(time.Second, 2*usual.quantile(0.9)) {
					t.Errorf("%s: %s, and on a node that is left alone: %s", x.address, x, usual)
				}
			}
		})
	}
}

// caller is a client that means well.
type caller struct {
	t       *testing.T
	cluster *cluster
	address string
	took    []time.Duration
}

func (c *caller) call() {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	start := time.Now()
	conn := c.cluster.connect(c.address)
	defer conn.Close()
	if _, err := pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{}); err != nil {
		c.t.Errorf("%s: %v", c.address, err)
	}
	c.took = append(c.took, time.Since(start))
	time.Sleep(25 * time.Millisecond) // a node takes 100 calls a second with one token
}

// quantile is how long a share of the calls took at most.
func (c *caller) quantile(share float64) time.Duration {
	return slices.Sorted(slices.Values(c.took))[int(share*float64(len(c.took)))]
}

func (c *caller) String() string {
	return fmt.Sprintf("%d calls, median %s, one in ten more than %s", len(c.took), c.quantile(0.5), c.quantile(0.9))
}

// peakMemory is the most bytes that a process had resident since the last time that
// this was asked.
func peakMemory(t *testing.T, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	if found == nil {
		t.Fatalf("no VmHWM in %s", status)
	}
	kb, err := strconv.Atoi(string(found[1]))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil { // proc(5)
		t.Fatal(err)
	}
	return kb << 10
}
