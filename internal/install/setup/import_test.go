package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/config"
)

const (
	inventoryKey = "inventory_file: inventory\n"
	scriptKeys   = inventoryKey + "ssh_key_ids: [163420]\nuserdata_file: user-data.yml\n" +
		"droplet_options: {hostname_prefix: auto-nginx, region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}\n"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// readScript calls readImport on a directory of the script. An empty inventory stands for a missing file.
func readScript(t *testing.T, keys, inventory string, keepsScript bool) (*config.ScriptImport, error) {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "user-data.yml"), "#cloud-config\n")
	if inventory != "" {
		writeFile(t, filepath.Join(dir, "inventory"), inventory)
	}
	file := filepath.Join(dir, "doproxy.yml")
	f, err := config.Decode(file, []byte(keys))
	if err != nil {
		t.Fatal(err)
	}
	return readImport(file, f, keepsScript)
}

func TestImportReachesTheAgentFromAnyDirectory(t *testing.T) {
	imported, err := readScript(t, scriptKeys, "7\n8\n", true)
	if err != nil {
		t.Fatal(err)
	}
	const own = fileHead + "node: lb-1\nnever_lead: true\n"
	file := filepath.Join(t.TempDir(), "doproxy.yml")
	writeFile(t, file, own)

	for range 2 { // setup may run again
		if err := addImport(file, imported); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]int64{7, 8}, cfg.Inventory); diff != "" {
		t.Errorf("the agent's inventory (-want +got):\n%s", diff)
	}
	if got, want := cfg.Pools[0].Template.UserData, "#cloud-config\n"; got != want {
		t.Errorf("got the user data %q, want %q", got, want)
	}

	if err := removeImport(file); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(file); string(got) != own {
		t.Errorf("after the import: got %q, want %q", got, own)
	}
	if got, _ := filepath.Glob(file + ".*"); len(got) > 0 {
		t.Errorf("after the import: got the copies %q, want none", got)
	}
}

func TestImportStopsBeforeItLosesDroplets(t *testing.T) {
	var many strings.Builder
	for id := range config.DefaultMax + 1 {
		fmt.Fprintln(&many, id+1)
	}
	for name, test := range map[string]struct {
		keys, inventory string
		keepsScript     bool
		want            string
	}{
		"missing on a live site": {scriptKeys, "", true, "cannot be read"},
		"empty on a live site":   {scriptKeys, "\n", true, "lists no droplets"},
		"invalid":                {scriptKeys, "7\nseven\n", false, `"seven" is not a droplet ID`},
		"without a pool":         {inventoryKey, "7\n", false, "belong to no pool"},
		"above the pool's max":   {scriptKeys, many.String(), true, "lists 21 droplets"},
		"missing on a new site":  {scriptKeys, "", false, "<nil>"},
		"empty on a new site":    {scriptKeys, "\n", false, "<nil>"},
	} {
		if _, err := readScript(t, test.keys, test.inventory, test.keepsScript); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %s", name, err, test.want)
		}
	}
}
