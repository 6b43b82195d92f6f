package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/internal/testutil/need"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestAPIGuide runs the commands of docs/api.md, the Node client and the example for customer domains as they are written, but for the
// addresses of the cluster and the registry.
//
//test:schedule idle (it waits for four rollouts)
func TestAPIGuide(t *testing.T) {
	t.Parallel()
	g := startAPIGuide(t)

	g.followCommandsOf2015()
	g.server = 1
	g.followScaleAndDeploy()
	g.server = 2
	g.followNodeClient()
	g.followCustomerDomains()
}

// apiGuide is a cluster with the API settings and the cluster directory that `launch` creates.
type apiGuide struct {
	*cluster

	server int // the node that gets the calls
}

const (
	apiPage       = "docs/api.md"
	nodeClientDir = "../../examples/node-client"
)

func startAPIGuide(t *testing.T) apiGuide {
	t.Helper()
	need.Installed(t, "node")
	need.Installed(t, "jq")
	if _, err := os.Stat(nodeClientDir + "/node_modules"); err != nil {
		need.Missing(t, "the Node client's packages", "test-programs")
	}

	c := start(t, "--desired", "2")
	c.editWeb("rollout: {min_healthy_time: 3s}", "")
	for i := range c.Nodes {
		c.configure(i, func(text string) string { return strings.Replace(text, "\napi:\n", "\napi:\n  tls: {auto: true}\n", 1) })
		c.replaceAgent(program(t, "doproxy"), i)
	}
	c.isLocal = true
	c.Token = ""
	c.ok(0, "client-cert", "issue", "--name", "alice", "--role", "admin", "--out", filepath.Join(c.dir, ".config/doproxy/clusters/doproxy"))

	for i := range c.Nodes {
		g := apiGuide{c, i}
		eventually(t, "the API accepts the certificate", func() error {
			if got := g.shell("rpc PoolService/ListPools '{}'"); got.code != 0 {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
	return apiGuide{cluster: c}
}

// commands returns the first shell block after a heading.
func (g apiGuide) commands(page, heading string) string {
	g.t.Helper()
	text, err := os.ReadFile("../../" + page)
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```sh\n(.*?)```").FindSubmatch(text)
	if block == nil {
		g.t.Fatalf("got no commands under %q in %s: %v", heading, page, err)
	}
	return string(block[1])
}

// shell runs a script after the page's first block, which sets the credentials.
func (g apiGuide) shell(script string) result {
	g.t.Helper()
	script = g.commands(apiPage, "grpcurl") + "cd " + nodeClientDir + "\n" + script
	script = strings.NewReplacer("203.0.113.7:7475", g.Nodes[g.server].GRPC, "ghcr.io/acme", g.Registry).Replace(script)
	path := filepath.Dir(program(g.t, "grpcurl")) + ":" + os.Getenv("PATH")

	ctx, cancel := context.WithTimeout(g.t.Context(), 2*patience)
	defer cancel()
	return g.exec(ctx, "env", "HOME="+g.dir, "USER=alice", "PATH="+path, "bash", "-euo", "pipefail", "-c", script)
}

// expect runs a script, and checks its exit code and parts of its output.
func (g apiGuide) expect(script string, code int, parts ...string) (stdout string) {
	g.t.Helper()
	got := g.shell(script)
	if got.code != code {
		g.t.Fatalf("%s\ngot exit code %d, want %d:\n%s%s", script, got.code, code, got.stdout, got.stderr)
	}
	for _, want := range parts {
		if !strings.Contains(got.stdout, want) {
			g.t.Errorf("%s\ngot %s\nwant %q in it", script, got.stdout, want)
		}
	}
	return got.stdout
}

// expectServed does not wait, because the command before it must have.
func (g apiGuide) expectServed(droplets int, version string) {
	g.t.Helper()
	g.expect(`rpc PoolService/GetPool '{"name": "pools/web"}' | jq -c '[.desired, .serving]'`, 0, fmt.Sprintf("[%d,%[1]d]", droplets))
	if version != "" {
		g.expect("curl -fsS "+g.Entry[0], 0, "Version: "+version)
	}
}

func (g apiGuide) followCommandsOf2015() {
	g.expect(g.commands(apiPage, "The five commands of 2015"), 0, `"hostname": "web-0"`, `"done": true`, "\nfrontend ")
	g.expect(`rpc DropletService/ListDroplets '{}' | jq -c '[.droplets[].hostname]'`, 0, `["web-0","web-2"]`)
}

func (g apiGuide) followScaleAndDeploy() {
	g.expect(g.commands(apiPage, "Scale and wait"), 0, `"outcome": "complete"`)
	g.expectServed(3, "")

	deploy := g.commands(apiPage, "Deploy and wait")
	g.expect(deploy, 0, `"outcome": "complete"`)
	g.expectServed(3, "v2")

	const aborted = 74
	g.expect(strings.ReplaceAll(deploy, "v2", "broken"), aborted, `"outcome": "rolled-back"`)
}

func (g apiGuide) followNodeClient() {
	g.expect(g.commands("examples/node-client/README.md", "A gRPC client in Node"), 0, strings.Repeat("complete\n", 2))
	g.expectServed(2, "v3")

	g.expect("node client.js deploy web ghcr.io/acme/app:broken", 5, "rolled-back\n")
	g.expect("node client.js scale shop 1", 1, "POOL_NOT_FOUND\n")
	g.expect("node client.js deploy shop ghcr.io/acme/app:v1", 1, "POOL_NOT_FOUND\n")
	g.expect("node client.js scale web many", 1, "error\n")
}

// followCustomerDomains adds names concurrently. The cluster has no CA, so it does not look them up.
func (g apiGuide) followCustomerDomains() {
	g.expect(`rpc ClusterService/UpdateSettings '{"settings": {"ingress": {"https": {"names": ["www.example.com"]}}}}'`, 0)
	example := g.commands("docs/https.md", "Customer domains and on-demand TLS")
	g.expect(example+"for name in a b c d e bücher; do add_name $name.example.org & done; wait", 0)
	g.expect(example+"add_name bücher.example.org", 0)
	g.expect(example+"add_name 'not a name' 2>&1", 1, "must be a host name")

	var settings pb.Settings
	if err := protojson.Unmarshal([]byte(g.expect("rpc ClusterService/GetSettings '{}'", 0)), &settings); err != nil {
		g.t.Fatal(err)
	}
	want := []string{"a.example.org", "b.example.org", "c.example.org", "d.example.org", "e.example.org", "shop.example.org",
		"www.example.com", "xn--bcher-kva.example.org"}
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(settings.GetIngress().GetHttps().GetNames()))); diff != "" {
		g.t.Errorf("stored names (-want +got):\n%s", diff)
	}
}
