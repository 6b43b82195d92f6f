package haproxy

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/released"
)

// TestReleasedTemplateFields: every field and method that a custom template can use keeps its path and its type.
func TestReleasedTemplateFields(t *testing.T) {
	released.Check(t, "testdata/released/fields.txt", templateFields("", reflect.TypeFor[view]()))
}

// templateFields lists what a template reaches from a value at a path. A list's elements are at path[].
func templateFields(path string, t reflect.Type) (lines []string) {
	switch t.Kind() {
	case reflect.Pointer:
		return templateFields(path, t.Elem())
	case reflect.Slice, reflect.Map:
		return templateFields(path+"[]", t.Elem())
	}
	if t.PkgPath() != reflect.TypeFor[view]().PkgPath() {
		return []string{path + " " + t.String()}
	}
	for method := range t.Methods() {
		lines = append(lines, path+"."+method.Name+" method")
	}
	if t.Kind() != reflect.Struct {
		return append(lines, path+" "+t.Kind().String())
	}
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() {
			lines = append(lines, templateFields(path+"."+f.Name, f.Type)...)
		}
	}
	return lines
}

// TestReleasedTemplates: a custom template that was copied from the built-in one of a released version renders every configuration of
// testdata/render, and HAProxy accepts the result.
func TestReleasedTemplates(t *testing.T) {
	binary := FindBinary()
	if !filepath.IsAbs(binary) {
		t.Skip("haproxy is not installed (apt-get install haproxy)")
	}
	if released.IsRecording() {
		if err := os.WriteFile(releasedTemplate(released.Newest()), []byte(DefaultTemplate()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob("testdata/render/*.golden")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d golden files, %v", len(files), err)
	}
	for _, version := range released.Versions() {
		for _, file := range files {
			t.Run(version.Name()+"/"+strings.TrimSuffix(filepath.Base(file), ".golden"), func(t *testing.T) {
				t.Parallel()
				checkTemplate(t, binary, releasedTemplate(version), file)
			})
		}
	}
}

func releasedTemplate(v released.Version) string {
	return "testdata/released/" + v.Name() + ".cfg.tmpl"
}

// checkTemplate renders the configuration at the head of a golden file, and has HAProxy check the result.
func checkTemplate(t *testing.T, binary, template, golden string) {
	t.Helper()
	tmpl, err := TemplateFile(template)()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var cfg Config
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&cfg); err != nil {
		t.Fatal(err)
	}
	content, err := Render(tmpl, cfg)
	if err != nil {
		t.Fatal(err)
	}
	pem, err := filepath.Abs("testdata/test.pem")
	if err != nil {
		t.Fatal(err)
	}
	if err := CheckRendering(t.Context(), binary, cfg, bytes.ReplaceAll(content, []byte("/etc/doproxy/site.pem"), []byte(pem))); err != nil {
		t.Error(err)
	}
}
