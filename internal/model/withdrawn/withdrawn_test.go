package withdrawn_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

func TestReturningAccess(t *testing.T) {
	st := inventory.NewState()
	st.Settings = &inventory.Settings{Defaults: &inventory.Defaults{SSHKeys: []string{"1"}}}
	st.Report = &inventory.Report{Sizes: inventory.Sizes{SSHKeys: map[string]string{"aa:bb": "7"}}}
	keys := func(all ...string) (s inventory.PoolSpec) {
		s.Template.SSHKeys = all
		return s
	}
	script := func(text string) (s inventory.PoolSpec) {
		s.Template.Container = &inventory.Container{HostScripts: &inventory.HostScripts{Setup: text}}
		return s
	}
	rule := func(hash string, certificates ...string) (s inventory.PoolSpec) {
		s.Backend.Access = []inventory.AccessRule{{BasicAuth: map[string]string{"bob": hash}, ClientCertificates: certificates}}
		return s
	}

	for name, tc := range map[string]struct {
		first, second, file inventory.PoolSpec
		want                string
		needsAdmin          bool
	}{
		"new key":        {keys("7", "8"), keys("8"), keys("8", "9"), "", false},
		"other spelling": {keys("AA:BB", "8"), keys("8"), keys("7", "8"), "SSH key 7", true},
		"default keys":   {keys(), keys("8"), keys(), "the default SSH keys", true},
		"new script":     {script("a"), script("b"), script("c"), "", false},
		"edited script":  {script("a"), script("b"), script("a"), "an earlier version of host script setup", false},
		"password":       {rule("a"), rule("b"), rule("a"), "an earlier version of the password of user bob on /", false},
		"certificate":    {rule("a", "eve"), rule("a"), rule("a", "eve"), "client certificate eve on /", false},
	} {
		p := &inventory.Pool{PoolSpec: tc.second}
		p.Withdrawn = withdrawn.RecordAccess(st, &inventory.Pool{PoolSpec: tc.first}, p, true)
		found := withdrawn.Returning(st, p, &tc.file, nil).Where(func(c withdrawn.Credential) bool { return c.IsRecorded })
		if got := found.String(); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if got := len(found.Where(withdrawn.Credential.NeedsAdmin)) > 0; got != tc.needsAdmin {
			t.Errorf("%s: needs an admin: got %t, want %t", name, got, tc.needsAdmin)
		}
	}
}

func TestRecordsAreBounded(t *testing.T) {
	key := inventory.Withdrawal{Kind: withdrawn.SSHKey, Name: "7", IsBinding: true}
	records := []inventory.Withdrawal{key}
	for i := range 25 {
		records = withdrawn.RecordSecrets(records, withdrawn.Hashes{"DB": {fmt.Sprint(i)}}, true)
	}
	if got := records[1].Hash; got != "5" {
		t.Errorf("the oldest of 25 values is number %s, want 5", got)
	}

	many := withdrawn.Hashes{}
	for i := range 1100 {
		many[fmt.Sprint("S", i)] = []string{fmt.Sprint("hash", i)}
	}
	later := withdrawn.RecordSecrets(records, many, true)
	if len(later) != 1001 || later[0] != key {
		t.Errorf("got %d records from %v on, want the key and 1000 secrets", len(later), later[0])
	}
	if diff := cmp.Diff(later, withdrawn.Merge(later, records)); diff != "" {
		t.Errorf("a backup displaced newer records (-want +got):\n%s", diff)
	}
}

func TestFileKeepsRecordBinding(t *testing.T) {
	byCommand := withdrawn.RecordSecrets(nil, withdrawn.Hashes{"DB": {"old key"}}, true)
	got := withdrawn.RecordSecrets(byCommand, withdrawn.Hashes{"DB": {"new key", "old key"}}, false)
	want := []inventory.Withdrawal{{Kind: withdrawn.Secret, Name: "DB", Hash: "new key", IsBinding: true}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
}

func TestCommandWithdrawsTheValuesThatFilesReplaced(t *testing.T) {
	byFile := withdrawn.RecordSecrets(nil, withdrawn.Hashes{"DB": {"first"}, "MAIL": {"other"}}, false)
	got := withdrawn.RecordSecrets(byFile, withdrawn.Hashes{"DB": {"second"}}, true)
	want := []inventory.Withdrawal{
		{Kind: withdrawn.Secret, Name: "DB", Hash: "first", IsBinding: true},
		{Kind: withdrawn.Secret, Name: "MAIL", Hash: "other"},
		{Kind: withdrawn.Secret, Name: "DB", Hash: "second", IsBinding: true},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
}
