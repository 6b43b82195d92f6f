// Package transcript records what a new user sees in a terminal. Its tests type the commands of the README and the tutorial into a
// simulated cluster. Review a change with `go test ./test/transcript -update` and `git diff`.
//
//test:schedule background
package transcript

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/dev"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

var update = flag.Bool("update", false, "rewrite the transcripts")

// registry is the demo's, which has a random port.
const registry = "127.64.255.1:40805"

// shell is a user at a terminal.
type shell struct {
	*agenttest.Cluster
	name       string // of the cluster in the guide
	width      int
	transcript strings.Builder
}

// options describe a cluster with a reserved IP and a default SSH key, which the demo and `launch` both create.
func options(configure func(*config.File)) agenttest.Options {
	return agenttest.Options{ReservedIP: true, StoreLatency: time.Millisecond, Configure: func(_ string, file *config.File) {
		file.Defaults = &inventory.Defaults{SSHKeys: []string{"4711"}}
		configure(file)
	}}
}

// onDemo runs a test on a cluster like that of `doproxy dev`.
func onDemo(t *testing.T, width int, test func(*shell)) {
	t.Helper()
	o := options(func(file *config.File) {
		file.HAProxy.Bind = []string{"0.0.0.0:8080"}
		file.Pools[0].Backend.CheckInterval = inventory.Duration(time.Second)
	})
	o.Cloud = dosim.Options{BootDelay: 2 * time.Second, AppDelay: time.Second, DeleteDelay: time.Second}
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		broken := dosim.Behaviour{ErrorRate: 1, Container: dosim.ContainerBehaviour{Log: "ERROR: relation users does not exist"}}
		if err := c.Cloud.SetBehaviour(c.Context(), dosim.Selector{UserData: "/app:broken"}, broken); err != nil {
			c.T().Fatal(err)
		}
		c.Doproxy("scale", "web=3")
		test(&shell{Cluster: c, name: "dev", width: width})
	})
}

// run types a doproxy command after a pause, and returns what the terminal shows.
func (s *shell) run(command string) (screen string, exit int) {
	time.Sleep(30 * time.Second) // so that the cluster has finished what the last command left, such as an automatic rollback
	terminal := terminaltest.New(s.width)
	exit = s.Type(terminal, terminal, strings.Fields(strings.ReplaceAll(command, "$DEMO_REGISTRY", registry))[1:]...)
	return strings.Replace(terminal.String(), "cluster test:", "cluster "+s.name+":", 1), exit
}

// probeCount matches the number of probes of a release, which depends on their timing.
var probeCount = regexp.MustCompile(`(\b\d\d )?of \d\d\b`)

// verifiedCount matches that number in the result of a good release.
var verifiedCount = regexp.MustCompile(`(Verified by probes: 0 of )\d+`)

// record adds a step to the transcript, and checks what its guide shows of it.
func (s *shell) record(step terminaltest.Step, screen string, exit int) {
	s.T().Helper()
	step.CheckShown(s.T(), screen)
	screen = verifiedCount.ReplaceAllString(screen, "${1}NN")
	screen = probeCount.ReplaceAllStringFunc(screen, func(count string) string { return "NN of NN"[len("NN of NN")-len(count):] })
	fmt.Fprintf(&s.transcript, "$ %s\n%s", step.Command, terminaltest.WithoutTimes(screen))
	if exit != 0 {
		fmt.Fprintf(&s.transcript, "[exit code %d]\n", exit)
	}
	s.transcript.WriteString("\n")
}

// write saves a file in the working directory.
func (s *shell) write(name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		s.T().Fatal(err)
	}
}

// golden returns the path of a transcript, which stays valid in another working directory.
func golden(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// TestReadmeDemo omits the requests with curl, which TestReadmeDeploys in test/e2e sends to the real demo.
func TestReadmeDemo(t *testing.T) {
	steps := terminaltest.Steps(t, "../../README.md", "Try it locally")
	onDemo(t, 80, func(s *shell) {
		for _, step := range steps {
			if step.Command == "make demo" {
				demo := dev.Cluster{Nodes: []dev.Node{{HTTP: "http://127.64.255.1:8080"}}}
				s.record(step, demo.Welcome("bin/doproxy", "http://127.64.255.1:7476/login?code=T4ZE3ALDW3A3FADUCPIUNE45QV", false), 0)
			} else if strings.HasPrefix(step.Command, "bin/doproxy ") {
				screen, exit := s.run(step.Command)
				s.record(step, screen, exit)
			}
		}
		terminaltest.Golden(s.T(), golden(s.T(), "readme.txt"), s.transcript.String(), *update)
	})
}

// TestTutorial omits launch and cluster delete, which TestTutorialTranscript in internal/install/launch records.
func TestTutorial(t *testing.T) {
	steps, file := terminaltest.Steps(t, "../../docs/tutorial.md", ""), golden(t, "tutorial.txt")
	t.Chdir(t.TempDir())
	o := options(func(file *config.File) {
		file.Pools = nil
		file.Ingress.PinnedIPs = file.Ingress.ReservedIPs
	})
	o.Env = map[string]string{"XDG_STATE_HOME": t.TempDir()}
	o.Launched, o.LaunchName = true, "doproxy"
	agenttest.Run(t, o, func(c *agenttest.Cluster) {
		s := &shell{Cluster: c, name: "doproxy", width: 120}
		for _, step := range steps {
			switch {
			case step.YAML != "":
				s.write("web.yml", strings.Replace(step.YAML, "https: {", "https: {directory: https://"+testCA+"/directory", 1))
			case strings.HasPrefix(step.Command, "doproxy launch"):
				c.Doproxy("apply", "-f", "web.yml")
				s.apply("load_balancers: {count: 3}\n")
			case strings.HasPrefix(step.Command, "doproxy cluster delete"):
			case strings.HasPrefix(step.Command, "doproxy "):
				c.Await("the certificates are served", func() error { return checkServed(c) })
				screen, exit := s.run(step.Command)
				s.record(step, withoutTestCA(screen), exit)
			}
		}
		terminaltest.Golden(c.T(), file, s.transcript.String(), *update)
	})
}

// checkServed returns an error until every name has its certificate, for which the tutorial tells its reader to wait.
func checkServed(c *agenttest.Cluster) error {
	state := c.State()
	for _, name := range state.SiteNames() {
		if state.SiteCertificates.Get(name) == nil || state.SiteCertificates.Get(name).Chain == "" {
			return fmt.Errorf("%s has no certificate: %+v", name, c.Conditions())
		}
	}
	return nil
}

// testCA replaces Let's Encrypt, which a cluster on a simulated DigitalOcean never uses. Both names have the same length.
const testCA = "acme.sim.test"

var directoryChange = regexp.MustCompile(`(?m)^  ingress.https.directory: .*\n`)

// withoutTestCA returns a screen as it is with the default CA.
func withoutTestCA(screen string) string {
	return strings.ReplaceAll(directoryChange.ReplaceAllString(screen, "  ingress.https: off → on\n"), testCA, "Let's Encrypt")
}
