package machine_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// TestFailedBootEndsItsTest runs itself again on a host where no machine boots, and reads how that test fails.
//
//test:tier full (whole machines)
func TestFailedBootEndsItsTest(t *testing.T) {
	const childVariable = "DOSIM_TEST_BROKEN_HOST"
	if os.Getenv(childVariable) != "" {
		awaitDropletInVain(t)
		return
	}
	machinetest.Require(t)

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "systemd-nspawn"), []byte("#!/bin/sh\necho no control groups\nexit 1\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=90s")
	child.Env = append(os.Environ(), childVariable+"=yes", "PATH="+dir+":"+os.Getenv("PATH"))
	out, _ := child.CombinedOutput()

	for _, want := range []string{"--- FAIL", "droplet lb-1 cannot boot", "no control groups"} {
		if !strings.Contains(string(out), want) {
			t.Fatalf("got\n%s\nwant it to contain %q", out, want)
		}
	}
}

// awaitDropletInVain waits both in the test and in a command, as `doproxy launch` does.
func awaitDropletInVain(t *testing.T) {
	hub := machinetest.Start(t)
	waiting := hub.Command(t.Context(), "sleep", "600")
	if err := waiting.Start(); err != nil {
		t.Fatal(err)
	}
	defer waiting.Wait()

	hub.StartCloud(dosim.Options{}).Create(&godo.DropletCreateRequest{
		Name: "lb-1", Region: "nyc3", Size: "s-1vcpu-1gb", Image: godo.DropletCreateImage{Slug: "debian-13-x64"},
	})
}
