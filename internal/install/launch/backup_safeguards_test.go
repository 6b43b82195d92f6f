package launch

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRestoreNamesMissingSafeguards(t *testing.T) {
	const output = `{
	  "settings": {"settings": {"name": "settings", "warnings": [{"field": "ingress.https", "message": "off"}, {"field": "never_lead"}]}},
	  "applied": [{"pool": {"name": "pools/web", "warnings": [{"field": "backend.access", "message": "public"}]}}]}`
	want := []string{"settings: ingress.https: off", "pools/web: backend.access: public"}
	if diff := cmp.Diff(want, removedSafeguards([]byte(output))); diff != "" {
		t.Errorf("warnings (-want +got):\n%s", diff)
	}
}
