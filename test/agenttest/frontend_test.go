package agenttest_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// runApplication gives test a cluster whose pool web has one droplet. Its handler prints the droplet's name after a delay.
func runApplication(t *testing.T, test func(c *agenttest.Cluster, delay *atomic.Int64)) {
	t.Helper()
	var delay atomic.Int64
	o := agenttest.Options{Nodes: 1, RealisticChecks: true}
	o.Cloud.Application = func(d dosim.DropletView) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-time.After(time.Duration(delay.Load())):
				io.WriteString(w, d.Name)
			case <-r.Context().Done():
			}
		})
	}
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		c.AwaitServing("web", 1)
		test(c, &delay)
	})
}

// visit returns the status and body that a client gets, or 0 if it gives up.
func visit(c *agenttest.Cluster, patience time.Duration) (status int, body string) {
	ctx, cancel := context.WithTimeout(c.Context(), patience)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://web.test/", http.NoBody)
	response, err := c.Nodes[0].Frontend().RoundTrip(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	data, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(data)
}

func TestFrontendEnforcesTheServerTimeout(t *testing.T) {
	runApplication(t, func(c *agenttest.Cluster, delay *atomic.Int64) {
		delay.Store(int64(time.Hour))
		if got, _ := visit(c, time.Second); got != 0 {
			c.T().Errorf("an impatient client got %d, want no response", got)
		}
		if got, _ := visit(c, time.Minute); got != http.StatusGatewayTimeout {
			c.T().Errorf("a patient client got %d, want 504", got)
		}
	})
}

func TestRealisticChecksWaitForTheConfiguredTimeout(t *testing.T) {
	for takes, want := range map[time.Duration]int{4 * time.Second: 1, 6 * time.Second: 0} {
		t.Run(takes.String(), func(t *testing.T) {
			runApplication(t, func(c *agenttest.Cluster, delay *atomic.Int64) {
				delay.Store(int64(takes))
				time.Sleep(25 * time.Second)
				if got := len(c.Nodes[0].HAProxy.Servers("web")); got != want {
					c.T().Errorf("got %d healthy servers, want %d", got, want)
				}
			})
		})
	}
}

func TestFrontendRampsUpAReplacement(t *testing.T) {
	runApplication(t, func(c *agenttest.Cluster, _ *atomic.Int64) {
		c.Doproxy("rollout", "restart", "web", "--no-wait")
		c.AwaitServing("web", 2)

		for _, want := range []int{10, 55} {
			got := 0
			for range 110 {
				if _, name := visit(c, time.Second); strings.HasSuffix(name, "-1") {
					got++
				}
			}
			if got < want-1 || got > want+1 {
				c.T().Errorf("the replacement got %d of 110 requests, want %d", got, want)
			}
			time.Sleep(10 * time.Second)
		}
	})
}
