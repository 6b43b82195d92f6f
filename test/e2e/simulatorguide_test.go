package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

const simulatorPage = "docs/simulator.md"

var (
	simStart         = runBlock(simulatorPage, "DigitalOcean simulator", 0)
	simInProcess     = runBlock(simulatorPage, "Connect your tools", 0)
	simHost          = runBlock(simulatorPage, "Droplets", 0)
	simPeering       = runBlock(simulatorPage, "VPC peering", 0)
	simReservedIP    = runBlock(simulatorPage, "Reserved IPs", 0)
	simPebble        = runBlock(simulatorPage, "HTTPS on the demo", 0)
	simHTTPS         = runBlock(simulatorPage, "HTTPS on the demo", 1)
	_                = skipBlock(simulatorPage, "Full machines", 0, "it changes the host; `make test-dependencies` installs these packages")
	simMachines      = runBlock(simulatorPage, "Full machines", 1)
	simPoolFile      = runBlock(simulatorPage, "Full machines", 2)
	simLaunch        = runBlock(simulatorPage, "Full machines", 3)
	simMachineTest   = runBlock(simulatorPage, "Full machines", 4)
	simAPIFaults     = runBlock(simulatorPage, "API faults", 0)
	simDropletFaults = runBlock(simulatorPage, "Droplet faults", 0)
	simCatalog       = runBlock(simulatorPage, "Sizes, images, prices and regions", 0)
)

// readSimulatorAddress returns what the page's pool file has before its pools.
func readSimulatorAddress() (string, error) {
	text, err := os.ReadFile("../../" + simulatorPage)
	if err != nil {
		return "", err
	}

	if blocks := parsePage(string(text))[simPoolFile.heading].blocks; len(blocks) > simPoolFile.index {
		section, _, _ := strings.Cut(blocks[simPoolFile.index], "pools:\n")
		if strings.Contains(section, machine.CloudURL) {
			return section, nil
		}
	}
	return "", fmt.Errorf("got no %s in %s, want a pool file for the simulator", machine.CloudURL, simPoolFile)
}

// TestSimulatorGuide runs the page's calls of the simulator in their order.
//
//test:tier release
//test:part machines
func TestSimulatorGuide(t *testing.T) {
	need.Installed(t, "jq")
	sh := startReaderShell(t)

	sh.paste(simStart, `"name":"web-2"`, "IP Address: 127.100.1.1")
	sh.paste(simHost, `"app":"hosted"`)
	sh.paste(simPeering, `"name":"nyc3-fra1"`)
	sh.paste(simReservedIP, "IP Address: 127.100.1.1", `"type":"assign_ip"`)
	sh.paste(simAPIFaults, `"kind":"hang"`, `"kind":"stuck"`, `"kind":"edit"`)
	sh.paste(simDropletFaults, `"slow":"800ms"`, `"never_boot":true`, `"error_rate":0.05`)
	sh.paste(simCatalog, `"sold_out"`, `"slugs"`, `"s-1vcpu-1gb":0.0125`, `"unreachable":true`)
}

// TestSimulatorGuideHTTPS gets the demo a certificate from Pebble.
//
//test:tier release
//test:part machines
func TestSimulatorGuideHTTPS(t *testing.T) {
	need.Installed(t, "haproxy")
	sh := startReaderShell(t, "pebble", "pebble-challtestsrv")
	sh.paste(simPebble)

	file := fileText(t, filepath.Join(sh.dir, "demo.yml"))
	https := printedSpan(t, simulatorPage, simHTTPS.heading, "https:", standIns{})
	if !strings.Contains(file, "\ningress:\n") {
		t.Fatalf("got %s\nwant an ingress section in it", file)
	}
	sh.write("demo.yml", strings.Replace(file, "\ningress:\n", "\ningress:\n  "+https+"\n", 1))

	sh.paste(simHTTPS, "Pebble Intermediate CA", "IP Address: ")
}

// TestSimulatorGuideMachines boots a machine, and launches the page's file on each store.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestSimulatorGuideMachines(t *testing.T) {
	for store, flags := range map[string]string{"raft": "", "etcd": printedSpan(t, simulatorPage, simLaunch.heading, "--store", standIns{})} {
		t.Run(store, func(t *testing.T) {
			machinetest.Require(t)
			sh := startReaderShell(t)
			sh.paste(simMachines, "Welcome to nginx", "cloud-init")

			sh.write("web.yml", simPoolFile.printed(t, standIns{}))
			launch, request, _ := strings.Cut(simLaunch.printed(t, standIns{}), "\n")
			sh.run(launch + " " + flags)
			sh.run(request, "web-")
		})
	}
}

// goExamples is a test file for the page's two Go blocks. It uses the variables that they leave to the reader.
const goExamples = `package example

import (
	"net/http/httptest"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

func TestInProcess(t *testing.T) {
%s
	if _, err := admin.Calls(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestMachines(t *testing.T) {
%s
	if got := m.Run("hostname"); got != droplet.Name {
		t.Errorf("got the hostname %%q, want %%q", got, droplet.Name)
	}
}
`

// TestSimulatorGuideGo compiles and runs the page's Go code.
//
//test:schedule alone (its machines would starve the clusters of other tests)
//test:tier release
//test:part machines
func TestSimulatorGuideGo(t *testing.T) {
	machinetest.Require(t)
	file := filepath.Join(t.TempDir(), "example_test.go")
	code := fmt.Sprintf(goExamples, simInProcess.printed(t, standIns{}), simMachineTest.printed(t, standIns{}))
	if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
		t.Fatal(err)
	}

	if _, err := capture(exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", file)); err != nil {
		t.Fatal(err)
	}
}
