package applycmd

import (
	"strings"
	"testing"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestHTTPSHint(t *testing.T) {
	on := new(doproxyv1.Https)
	for _, c := range []struct {
		field        string
		https        *doproxyv1.Https
		dryRun, want bool
	}{
		{"ingress.https", on, false, true},
		{"ingress.https.names", on, false, true},
		{"ingress.https", on, true, false},
		{"ingress.https", nil, false, false},
		{"ingress.https", &doproxyv1.Https{CustomOnly: true}, false, false},
		{"limits.droplets", on, false, false},
	} {
		res := &doproxyv1.SettingsChange{Changes: []*doproxyv1.FieldChange{{Field: c.field}},
			Settings: &doproxyv1.Settings{Ingress: &doproxyv1.Ingress{Https: c.https}}}
		if got := httpsHint(res, c.dryRun); strings.Contains(got, "`doproxy https`") != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
