package dev

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

func TestTemplateWithSource(t *testing.T) {
	tmpl, err := haproxy.ParseTemplate(templateWithSource("127.64.255.1"))
	if err != nil {
		t.Fatal(err)
	}
	text, err := haproxy.Render(tmpl, haproxy.Config{Global: haproxy.Global{AdminSocket: "/run/admin.sock"}, Binds: []haproxy.Bind{{Address: ":80"}}})
	_, defaults, _ := strings.Cut(string(text), "\ndefaults\n")
	defaults, _, _ = strings.Cut(defaults, "\nfrontend ")
	if !strings.Contains(defaults, "    source 127.64.255.1\n") {
		t.Errorf("the defaults are %q: %v", defaults, err)
	}
}
