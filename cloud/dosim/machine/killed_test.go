package machine_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// victim has this test boot a machine in the cache that it names, and wait to be killed.
const victim = "DOSIM_TEST_VICTIM"

// Nothing of a hub goes on when its process is killed, and the next hub removes what is left on disk.
//
//test:tier full (whole machines)
func TestKilledHub(t *testing.T) {
	if cache := os.Getenv(victim); cache != "" {
		hub, err := machine.Start(t.Context(), machine.Options{Cache: cache})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := hub.Boot(t.Context(), machine.Spec{Name: "left", Suite: machine.Debian13}); err != nil {
			t.Fatal(err)
		}
		fmt.Println("booted")
		select {}
	}
	if testing.Short() {
		t.Skip("it boots machines")
	}
	t.Parallel()
	machinetest.Require(t)
	cache := t.TempDir()
	base, err := machine.BuildBase(t.Context(), machine.DefaultCache(), machine.Debian13)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(base, filepath.Join(cache, filepath.Base(base))); err != nil {
		t.Fatal(err)
	}
	c := exec.Command(os.Args[0], "-test.run=^TestKilledHub$")
	c.Env = append(os.Environ(), victim+"="+cache)
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	said := ""
	for lines := bufio.NewScanner(out); said != "booted" && lines.Scan(); {
		said = lines.Text()
		t.Log(said)
	}
	runs := func(where string) bool {
		_, err := machine.FindCommand(t.Context(), cache, where, []string{"true"})
		return err == nil
	}
	isBooted := runs("left") && runs("hub")
	if err := c.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	c.Wait()
	if !isBooted {
		t.Fatal("its machine was not found")
	}
	eventually(t, "the machine and the hub to end", func() bool { return !runs("left") && !runs("hub") })

	next, err := machine.Start(t.Context(), machine.Options{Cache: cache})
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	if left, err := os.ReadDir(filepath.Join(cache, "runs")); err != nil || len(left) != 1 {
		t.Errorf("the next hub has left %v, %v", left, err)
	}
}
