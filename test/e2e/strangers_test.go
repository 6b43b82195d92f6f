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

// mostRounds is how often an attack runs before the response times of all rounds together fail the test.
const mostRounds = 6

// TestStrangers: whoever reaches a node's ports without any credential can neither
// fill its memory nor its table of files, nor slow other clients down. These come
// from the same address, and connect anew for each call. The other node, which
// nobody attacks, shows what a call takes on this machine at that time.
//
//test:schedule alone (it compares the response times of two nodes)
func TestStrangers(t *testing.T) {
	shared := startVictim(t)
	for _, a := range attacks {
		t.Run(a.name, func(t *testing.T) {
			var took responseTimes
			shared.endure(t, a, &took)

			// The median of one attack's calls is often off by a third. More attacks add to those calls, and none is discarded.
			for round := 2; round <= mostRounds && took.isSlowed(); round++ {
				t.Run(fmt.Sprint("round ", round), func(t *testing.T) { startVictim(t).endure(t, a, &took) })
			}
			if took.isSlowed() {
				t.Errorf("want at most twice the usual response times, got\n%s", took)
			}
		})
	}
}

// victim is a cluster of two nodes, of which the first is attacked.
type victim struct {
	*cluster
	// attackerToken gives the attacker a quota of its own.
	attackerToken string
}

func startVictim(t *testing.T) victim {
	t.Helper()
	c := start(t, "--nodes", "2", "--desired", "100")
	c.follows(100)
	for _, n := range c.Nodes { // as a shell gives them
		if err := unix.Prlimit(n.PID, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1024, Max: 1024}, nil); err != nil {
			t.Fatal(err)
		}
	}

	conn := c.connect(c.Nodes[0].GRPC)
	defer conn.Close()
	token, err := pb.NewAccessServiceClient(conn).CreateToken(t.Context(), &pb.CreateTokenRequest{
		Token: &pb.Token{Name: "tokens/attacker", Role: pb.Role_ROLE_ADMIN},
	})
	if err != nil {
		t.Fatal(err)
	}
	return victim{cluster: c, attackerToken: token.Value}
}

// endure runs an attack, checks the node's memory and health port, and adds the times of other clients' calls to took.
func (v victim) endure(t *testing.T, a attack, took *responseTimes) {
	t.Helper()
	target, other := v.Nodes[0], v.Nodes[1]
	callers := []caller{
		{t: t, cluster: v.cluster, address: other.GRPC, took: &took.usual},
		{t: t, cluster: v.cluster, address: target.GRPC, took: &took.attacked},
		{t: t, cluster: v.cluster, address: "unix://" + target.Socket, took: &took.local},
	}

	peakMemory(t, target.PID) // which begins anew
	stop := a.start(t, target, v.attackerToken)
	end := time.Now().Add(time.Duration(a.count/a.rate+1) * time.Second)
	for calls := 0; calls < 40 || time.Now().Before(end); calls++ {
		for _, x := range callers {
			x.call()
		}
		callers = append(callers[1:], callers[0]) // the first has to wake up more
		if r, err := http.Get(target.Health + "/healthz"); err != nil {
			t.Errorf("the health port: %v", err)
		} else {
			r.Body.Close()
		}
		time.Sleep(10 * time.Millisecond)
	}

	peak := peakMemory(t, target.PID)
	t.Logf("%d MB; %s\n%s", peak>>20, stop(), took)
	if peak > mostMemory {
		t.Errorf("the agent took %d MB", peak>>20)
	}
}

// responseTimes are those of the node that is left alone, and of the attacked node's port and socket.
type responseTimes struct{ usual, attacked, local callTimes }

func (r responseTimes) isSlowed() bool {
	return r.attacked.isMuchSlowerThan(r.usual) || r.local.isMuchSlowerThan(r.usual)
}

func (r responseTimes) String() string {
	return fmt.Sprintf("usual:    %s\nattacked: %s\nlocal:    %s", r.usual, r.attacked, r.local)
}

// caller is a client that means well.
type caller struct {
	t       *testing.T
	cluster *cluster
	address string
	took    *callTimes
}

func (c caller) call() {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	start := time.Now()
	conn := c.cluster.connect(c.address)
	defer conn.Close()
	if _, err := pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{}); err != nil {
		c.t.Errorf("%s: %v", c.address, err)
	}
	*c.took = append(*c.took, time.Since(start))
	time.Sleep(25 * time.Millisecond) // a node takes 100 calls a second with one token
}

// callTimes are the durations of one client's calls.
type callTimes []time.Duration

func (c callTimes) isMuchSlowerThan(usual callTimes) bool {
	return c.quantile(0.5) > 2*usual.quantile(0.5) || c.quantile(0.9) > max(time.Second, 2*usual.quantile(0.9))
}

// quantile is how long a share of the calls took at most.
func (c callTimes) quantile(share float64) time.Duration {
	return slices.Sorted(slices.Values(c))[int(share*float64(len(c)))]
}

func (c callTimes) String() string {
	return fmt.Sprintf("%d calls, median %s, one in ten more than %s", len(c), c.quantile(0.5), c.quantile(0.9))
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
