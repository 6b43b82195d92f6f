package withdrawn

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/inventory"
)

// specWithAccess returns a container pool that sets every field of access that it can have.
func specWithAccess() (spec inventory.PoolSpec) {
	spec.Template = inventory.Template{SSHKeys: []string{"7"}, Tags: []string{"db"}, VPC: "private", Container: &inventory.Container{
		Secrets:     map[string]string{"DB": "a"},
		Registry:    &inventory.Registry{Password: "b"},
		HostScripts: &inventory.HostScripts{Setup: "c", Shutdown: "d"},
	}}
	spec.Backend.Access = []inventory.AccessRule{{BasicAuth: map[string]string{"bob": "e"}, ClientCertificates: []string{"ann"}}}
	return spec
}

func TestFieldsDescribeCredentials(t *testing.T) {
	type description struct {
		Field, Text             string
		IsEncrypted, NeedsAdmin bool
	}
	var got []description
	for _, c := range credentialsOf(inventory.NewState(), new(specWithAccess())) {
		c.IsBinding = true
		got = append(got, description{c.Field(), c.String(), c.IsEncrypted(), c.NeedsAdmin()})
	}

	want := []description{
		{Field: "template.container.secrets", Text: "secret DB", IsEncrypted: true},
		{Field: "template.container.registry.password", Text: "the registry password", IsEncrypted: true},
		{Field: "template.container.host_scripts", Text: "host script setup", NeedsAdmin: true},
		{Field: "template.container.host_scripts", Text: "host script shutdown", NeedsAdmin: true},
		{Field: "template.ssh_keys", Text: "SSH key 7", NeedsAdmin: true},
		{Field: "backend.access", Text: "user bob on /"},
		{Field: "backend.access", Text: "the password of user bob on /"},
		{Field: "backend.access", Text: "client certificate ann on /"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("credentials (-want +got):\n%s", diff)
	}
}

// TestFieldsSurviveRollbacks: a rollback can keep each field that only an admin may roll back, and root access is among those.
func TestFieldsSurviveRollbacks(t *testing.T) {
	current := specWithAccess().Template
	for _, field := range Fields {
		if field.Differs == nil {
			if field.isRoot {
				t.Errorf("%s: got no Differs, want one for root access", field.Path)
			}
			continue
		}

		earlier := inventory.Template{Container: new(inventory.Container)}
		if field.Copy != nil {
			field.Copy(&earlier, &current)
		}
		if field.Differs(&earlier, &current) {
			t.Errorf("%s: got a difference after Copy, want none", field.Path)
		}
	}
}
