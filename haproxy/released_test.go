package haproxy_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestReleasedTemplates: a custom template that was copied from the built-in one of a released version renders every configuration of
// testdata/render, and HAProxy accepts the result.
func TestReleasedTemplates(t *testing.T) {
	binary := need.Installed(t, "haproxy")
	if released.IsRecording() {
		file := "testdata/released/" + released.Newest().Name() + ".cfg.tmpl"
		if err := os.WriteFile(file, []byte(haproxy.DefaultTemplate()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/render/*.golden")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d golden files, %v", len(files), err)
	}
	released.RunFixtures(t, "testdata/released/*.cfg.tmpl", func(t *testing.T, template string) {
		for _, file := range files {
			t.Run(strings.TrimSuffix(filepath.Base(file), ".golden"), func(t *testing.T) {
				t.Parallel()
				checkTemplate(t, binary, template, file)
			})
		}
	})
}

// checkTemplate renders the configuration at the head of a golden file, and has HAProxy check the result.
func checkTemplate(t *testing.T, binary, template, golden string) {
	t.Helper()
	tmpl, err := haproxy.TemplateFile(template)()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var cfg haproxy.Config
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&cfg); err != nil {
		t.Fatal(err)
	}
	content, err := haproxy.Render(tmpl, cfg)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := filepath.Abs("testdata/test.pem")
	if err != nil {
		t.Fatal(err)
	}
	if err := haproxy.CheckRendering(t.Context(), binary, cfg, bytes.ReplaceAll(content, []byte("/etc/doproxy/site.pem"), []byte(pem))); err != nil {
		t.Error(err)
	}
}
