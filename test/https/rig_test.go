// Package https_test adds and removes names and changes the CA, in simulated time.
//
//test:schedule background
package https_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	site   = "www.example.com"
	first  = "https://first.example/directory"
	second = "https://second.example/directory"

	// checkTimeout is how long the check of a name takes whose server never responds.
	checkTimeout = 10 * time.Second
	// pageDelay exceeds the time from a problem to its page.
	pageDelay = 90 * time.Second
)

// cluster has a pager. Names under .customer.example resolve to a server that never responds, and all others to the cluster.
type cluster struct {
	*agenttest.Cluster

	skipsDryRuns bool

	mu     sync.Mutex
	faults map[string]error // by step
	pages  []string
}

func run(t *testing.T, nodes int, test func(*cluster)) {
	t.Helper()
	runWith(t, agenttest.Options{Nodes: nodes}, test)
}

func runWith(t *testing.T, options agenttest.Options, test func(*cluster)) {
	t.Helper()
	c := &cluster{faults: map[string]error{}}
	options.CertificateFault = c.faultOf
	options.Locate = locate
	agenttest.Run(t, options, func(inner *agenttest.Cluster) {
		c.Cluster = inner
		c.Serve("10.9.9.9:80", c)
		c.apply(`notifications: {webhooks: [{name: pager, url: "http://10.9.9.9:80/", incidents: critical, types: [https],
  secret: "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE="}]}`)
		test(c)
	})
}

func locate(ctx context.Context, name string) error {
	if !strings.HasSuffix(name, ".customer.example") {
		return nil
	}
	_ = timing.Sleep(ctx, checkTimeout)
	return errors.New("it resolves to 203.0.113.9, which is not responding: timed out")
}

func customers(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("c%d.customer.example", i))
	}
	return names
}

func (c *cluster) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct{ Data inventory.Event }
	_ = json.NewDecoder(r.Body).Decode(&body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pages = append(c.pages, body.Data.Parameters["key"])
}

func (c *cluster) expectPages(want ...string) {
	c.T().Helper()
	time.Sleep(pageDelay)
	c.mu.Lock()
	defer c.mu.Unlock()
	if diff := cmp.Diff(want, c.pages); diff != "" {
		c.T().Errorf("pages (-want +got):\n%s", diff)
	}
}

// errHangs is a fault that takes longer than a watch.
var errHangs = errors.New("timed out")

func (c *cluster) faultOf(step string) error {
	c.mu.Lock()
	fault := c.faults[step]
	c.mu.Unlock()
	if errors.Is(fault, errHangs) {
		time.Sleep(pageDelay)
	}
	return fault
}

func (c *cluster) setFault(step string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults[step] = err
}

func (c *cluster) must(err error) {
	c.T().Helper()
	if err != nil {
		c.T().Fatal(err)
	}
}

func (c *cluster) apply(text string) {
	c.T().Helper()
	c.Doproxy("apply", "--no-wait", "--yes", "-f", c.write(text))
}

func (c *cluster) configure(directory string, names ...string) {
	c.T().Helper()
	c.apply(fmt.Sprintf("ingress: {https: {directory: %q, names: ['%s']}}", directory, strings.Join(names, "', '")))
}

// watch returns the result of a name's operation, which may take less than the first retry of a failed order.
func (c *cluster) watch(name string) error {
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	request := &pb.WatchOperationRequest{Name: "operations/siteCertificates." + name}
	stream, err := pb.NewOperationServiceClient(c.Leader().Connect()).WatchOperation(ctx, request)
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (c *cluster) listed(name string) *pb.SiteCertificate {
	c.T().Helper()
	res, err := pb.NewClusterServiceClient(c.Leader().Connect()).ListSiteCertificates(c.Context(), &pb.ListSiteCertificatesRequest{})
	c.must(err)
	i := slices.IndexFunc(res.GetCertificates(), func(m *pb.SiteCertificate) bool { return m.GetHost() == name })
	if i < 0 {
		c.T().Fatalf("got the certificates %v, want one for %s", res, name)
	}
	return res.GetCertificates()[i]
}

// expectIssuer checks the CA of the certificate that each running node serves.
func (c *cluster) expectIssuer(name, want string) {
	c.T().Helper()
	for _, n := range c.CurrentNodes() {
		got := "none"
		if served := n.HAProxy.Certificates()[name]; served != nil {
			got = served.Directory
		}
		if n.IsRunning() && got != want {
			c.T().Errorf("the CA of %s on %s: got %s, want %s", name, n.Name, got, want)
		}
	}
}
