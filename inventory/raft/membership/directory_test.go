package membership

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
)

// TestDirectory: a directory belongs to one server at a time, and what a former one left is
// kept apart.
func TestDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft")
	open := func() *Directory {
		t.Helper()
		d, err := OpenDirectory(path)
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := open()
	if d.Identity().ID != "" || d.CheckUnused() != nil {
		t.Errorf("a directory that is not there belongs to %+v", d.Identity())
	}
	id := Identity{ID: "lb1-0123abcd", Node: "lb1", Cluster: "c1"}
	if err := d.Claim(id, Credentials{CA: []byte("ca"), Key: []byte("key")}); err != nil {
		t.Fatal(err)
	}
	if err := d.Update(func(id *Identity) { id.Begun = true }); err != nil {
		t.Fatal(err)
	}
	d = open()
	if got := d.Identity(); got.ID != id.ID || !got.Begun || !errors.Is(d.CheckUnused(), inventory.ErrRefused) {
		t.Errorf("it belongs to %+v", got)
	}
	if err := errors.Join(d.RemoveAuthorityKey(), d.RemoveAuthorityKey()); err != nil {
		t.Error(err)
	}

	aside, err := d.SetAside()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(aside, identityFile)); err != nil || d.Identity().ID != "" || d.CheckUnused() != nil {
		t.Errorf("after it was set aside: %+v, %v", d.Identity(), err)
	}
	if err := errors.Join(d.Claim(id, Credentials{Key: []byte("key")}), d.Clear()); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(path)
	if err != nil || len(left) != 1 || left[0].Name() != filepath.Base(aside) {
		t.Errorf("after it was cleared: %v, %v", left, err)
	}

	if err := os.WriteFile(filepath.Join(path, identityFile), []byte(`{"id":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenDirectory(path); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("a damaged identity: %v", err)
	}
}

// TestPeers: a member knows the others again after a restart, also as an earlier version wrote
// them down; and the certificate of the authority goes with what it is for.
func TestPeers(t *testing.T) {
	d, err := OpenDirectory(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		d.Claim(Identity{ID: "lb1-0123abcd", Node: "lb1", Cluster: "c1"}, Credentials{CA: []byte("ca")}),
		os.WriteFile(filepath.Join(d.Path(), peersFile), []byte(`["10.0.0.1:7477"]`), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	if p := d.Peers(); !p.Authority || !slices.Equal(p.Addresses, []string{"10.0.0.1:7477"}) {
		t.Errorf("as an earlier version wrote it: %+v", p)
	}
	for _, hasAuthority := range []bool{true, false} {
		want := Peers{Addresses: []string{"10.0.0.2:7477"}, Keys: map[string][][]byte{"lb2": {[]byte("key")}}, Authority: hasAuthority}
		if err := d.SavePeers(want); err != nil {
			t.Fatal(err)
		}
		if p := d.Peers(); !reflect.DeepEqual(p, want) {
			t.Errorf("%+v, want %+v", p, want)
		}
		if _, err := os.Stat(filepath.Join(d.Path(), caFile)); (err == nil) != hasAuthority {
			t.Errorf("with an authority, %t: its certificate: %v", hasAuthority, err)
		}
	}
}

// TestStatus: a member gets the error that another one had.
func TestStatus(t *testing.T) {
	for _, err := range []error{consensus.ErrNoLeader, &ExpelledError{"was removed"}, inventory.Refuse("no member %q", "lb9"), inventory.ErrUnavailable, nil} {
		got := FromStatus(ToStatus(err))
		for _, kind := range []error{consensus.ErrNoLeader, inventory.ErrRefused, inventory.ErrUnavailable} {
			if errors.Is(got, kind) != errors.Is(err, kind) {
				t.Errorf("%v became %v", err, got)
			}
		}
		if why, ok := errors.AsType[*ExpelledError](err); ok && got.Error() != why.Error() {
			t.Errorf("%v became %v", err, got)
		}
	}
}
