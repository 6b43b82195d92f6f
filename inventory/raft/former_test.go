package raft

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestFormerData: a member opens what version 7855c8d left on its disk, the first whose data every later one reads. It
// has every record that 7855c8d itself lists from that disk, except those with short leases. Package inventory checks their members.
func TestFormerData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if out, err := exec.Command("tar", "-C", dir, "-xzf", filepath.Join("testdata", "7855c8d.tar.gz")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n, err := Open(Options{Dir: dir, Name: "lb-1", Address: "127.65.255.1:7477", Listen: "127.0.0.1:0", Version: "test", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	dump, err := os.ReadFile("../testdata/7855c8d/raft.json")
	if err != nil {
		t.Fatal(err)
	}
	var want map[string]string
	if err := json.Unmarshal(dump, &want); err != nil {
		t.Fatal(err)
	}
	keys := inventory.KeysOf("dev")
	eventually(t, "the records can be read", func() error {
		l, err := n.List(t.Context(), keys.Prefix())
		if err != nil {
			return err
		}
		got := map[string]string{}
		for _, kv := range l.KVs {
			got[kv.Key] = string(kv.Value)
		}
		for key, value := range want {
			if got[key] != value {
				return fmt.Errorf("%s is %q, want %q", key, got[key], value)
			}
		}
		next, err := inventory.NewState().AfterListing(keys, l)
		if err != nil {
			return err
		}
		s := next.State
		if web, api := s.Pools.Get("web"), s.Pools.Get("api"); len(next.SetAside) > 0 || web == nil || web.Desired != 4 || api == nil ||
			api.Template.Hash() != s.Droplets.Get("api-0").TemplateHash || *s.Settings.Limits.Droplets != 40 {
			return fmt.Errorf("%v were set aside; %+v, %+v", next.SetAside, web, api)
		}
		return nil
	})
}
