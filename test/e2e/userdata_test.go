package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const byReference = `cluster: reference
node: lb
token: sim-token
digitalocean: {url: "URL"}
state_dir: DIR/state
user_data_dir: DIR/user-data
api: {socket: DIR/doproxy.sock, listen: [], http: off}
raft: {listen: "ADDRESS:STORE"}
fleet: {poll_interval: 1s, backoff_min: 1s, backoff_max: 2s}
haproxy: {mode: managed, bind: "ADDRESS:80", stats: off, log: off}
pools:
  - name: web
    desired: 1
    template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, user_data_source: "file:web.yml"}
`

// TestUserDataReference: droplets get what a file on the leader's node says, which neither
// the inventory nor a backup holds. While it cannot be read none is created, and the status
// says what to do. A reference leads to no other file of the node.
func TestUserDataReference(t *testing.T) {
	s := newSingle(t)
	const text = "#cloud-config\npassword: hunter2\n"
	secret, folder := s.write("secret", "dop_v1_secret\n"), filepath.Join(s.dir, "user-data")
	if err := errors.Join(os.Mkdir(folder, 0o700), os.Symlink(secret, filepath.Join(folder, "web.yml"))); err != nil {
		t.Fatal(err)
	}
	s.run(program(t, "doproxy"), "agent", "--config", s.write("doproxy.yml", byReference))
	eventually(t, "a store", func() error {
		if r := s.cli("cluster", "init"); r.code != 0 {
			return fmt.Errorf("%s%s", r.stdout, r.stderr)
		}
		return nil
	})
	says := func(want string) {
		t.Helper()
		eventually(t, "the status says "+want, func() error {
			if r := s.cli("status"); !strings.Contains(r.stdout, want) {
				return fmt.Errorf("%s%s", r.stdout, r.stderr)
			}
			return nil
		})
	}
	file := filepath.Join(folder, "web.yml")
	says("cannot read the user data " + file + " on lb: path escapes from parent")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	says("cannot read the user data " + file + " on lb: no such file or directory: install the file on every node that can become leader")
	if all, err := s.sim.Droplets(t.Context()); err != nil || len(all) != 0 {
		t.Errorf("%v, %v", all, err)
	}

	s.write("user-data/web.yml", text)
	eventually(t, "a droplet has the user data", func() error {
		all, err := s.sim.Droplets(t.Context())
		if err != nil || len(all) != 1 || all[0].UserData != text {
			return fmt.Errorf("%v, %v", all, err)
		}
		return nil
	})
	backup := filepath.Join(s.dir, "backup.yml")
	if r := s.cli("backup", "--secrets", "-f", backup); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	if kept, err := os.ReadFile(backup); err != nil || !strings.Contains(string(kept), `user_data_source: "file:web.yml"`) || strings.Contains(string(kept), "hunter2") {
		t.Errorf("%v\n%s", err, kept)
	}
	for _, source := range []string{"file:../secret", "file:" + secret, "credential:token", "http://example.com"} {
		pool := s.write("pool.yml", "name: web\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, user_data_source: \""+source+"\"}\n")
		if r := s.cli("apply", "-f", pool); r.code == 0 || !strings.Contains(r.stderr, "must be file: with the name of a file in the folder user_data_dir") {
			t.Errorf("%s: %+v", source, r)
		}
	}
}
