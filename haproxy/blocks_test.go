package haproxy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// TestNamedBlocks: each block ends up in its section, and no request bypasses an operator's rule, in a block or in a copied template.
func TestNamedBlocks(t *testing.T) {
	t.Parallel()
	const deny = "http-request deny if { path_beg /private }"
	r, extra := newRig(t), freeAddr(t)
	write := r.template(`# Local additions.
{{ define "global" }}set-var proc.site str(nyc){{ end }}
{{ define "defaults" }}option forwardfor header Client{{ end }}
{{ define "frontend" }}` + deny + `{{ end }}
{{ define "value" }}{{ .Name }}-%[var(proc.site)]-%[var(txn.path)]{{ end }}
{{ define "backend" }}http-request set-header Pool {{ template "value" . }}{{ end }}
{{ define "sections" }}frontend extra
    bind ` + extra + `
{{ end }}`)
	r.serveHandler(mirrorRequest, inventory.Backend{Fall: 1000})
	if _, seen := r.mirrored(visit{path: "/x"}); seen.Get("Pool") != "web-nyc-/x" || seen.Get("Client") == "" {
		t.Errorf("the application got %v", seen)
	}
	if err, warning := dialled(extra), r.sync.Status().TemplateWarning; err != nil || warning != "" {
		t.Error(err, warning)
	}
	r.leadsTo(map[string]string{"a.test/private": "403 Forbidden"})
	write(strings.Replace(haproxy.DefaultTemplate(), "    use_backend %[var(txn.pool)]", "    http-request deny deny_status 410\n    use_backend %[var(txn.pool)]", 1))
	if err := r.sync.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.leadsTo(map[string]string{"a.test/": "410 Gone"})

	r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{Name: "mqtt", TCPPort: 1883})
	file := string(must(haproxy.Render(must(haproxy.ParseTemplate(`{{ define "tcp_frontend" }}maxconn {{ .TCPPort }}{{ end }}`)), r.cfg)))
	if !strings.Contains(file, "\nmaxconn 1883\nbackend mqtt") || !strings.Contains(file, ".fast-") {
		t.Errorf("the block or the fast path is missing:\n%s", file)
	}
	if _, err := haproxy.ParseTemplate("\n" + `{{ define "fronted" }}x{{ end }}`); !strings.Contains(fmt.Sprint(err), `line 2: unknown block "fronted"`) {
		t.Errorf("a misspelled block: %v", err)
	}
}
