package rename

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestRejects(t *testing.T) {
	r := &inventory.Rename{From: "old.test", To: "new.test"}
	for name, c := range map[string]struct {
		toNew, toOld Response
		want         bool
	}{
		"Django":                        {Response{Status: 400}, Response{Status: 200}, true},
		"Django without a home page":    {Response{Status: 400}, Response{Status: 404}, true},
		"Django without its database":   {Response{Status: 400}, Response{Status: 500}, true},
		"Rails with a login":            {Response{Status: 403}, Response{302, "login.test"}, true},
		"an unknown virtual host":       {Response{Status: 404}, Response{Status: 200}, true},
		"a redirect back":               {Response{301, "old.test"}, Response{Status: 200}, true},
		"both accepted":                 {Response{Status: 200}, Response{Status: 200}, false},
		"both forbidden":                {Response{Status: 403}, Response{Status: 403}, false},
		"no home page":                  {Response{Status: 404}, Response{Status: 404}, false},
		"no home page, and an error":    {Response{Status: 404}, Response{Status: 500}, false},
		"an error":                      {Response{Status: 500}, Response{Status: 200}, false},
		"the application has moved too": {Response{Status: 403}, Response{301, "new.test"}, false},
	} {
		if got := Rejects(r, c.toNew, c.toOld); got != c.want {
			t.Errorf("%s: Rejects = %t, want %t", name, got, c.want)
		}
	}
}
