package releaser

import (
	"testing"

	"github.com/doproxy/doproxy/internal/keyring/secrets"
	"github.com/doproxy/doproxy/inventory"
)

func TestWithdrawnSecretOfEarlierVersionIsIgnored(t *testing.T) {
	r := Releaser{Secrets: secrets.NewKeeper(inventory.KeysOf("test"), nil, nil)}
	st := inventory.NewState()
	file := Request{IsFile: true}
	file.Spec.Template.Container = &inventory.Container{Secrets: map[string]string{"DB": "old"}}
	sealed, err := r.Secrets.Seal(t.Context(), st, "web", file.Spec.Template.Container, new(inventory.Txn))
	if err != nil {
		t.Fatal(err)
	}

	p, err := r.withHashedRecords(t.Context(), st, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}, ReplacedSecrets: sealed.Secrets})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.screenFile(t.Context(), st, p, &file, new(Result)); err != nil {
		t.Fatal(err)
	}
	if got := file.Spec.Template.Container.Secrets; len(got) > 0 {
		t.Errorf("the file keeps the secrets %v, want none", got)
	}
}
