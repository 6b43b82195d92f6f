package docs_test

import (
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"
)

const module = "github.com/doproxy/doproxy/"

// layer is a row of the table in architecture.md. The top row has depth 0.
type layer struct {
	name  string
	depth int
}

// layers maps the folders in that table to their rows.
type layers map[string]layer

func readLayers(t *testing.T) layers {
	t.Helper()
	_, table, _ := strings.Cut(readPage(t, "docs/architecture.md"), "| Layer | What it does | Folders |\n| --- | --- | --- |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	all, folder := layers{}, regexp.MustCompile("`(.+?)`")
	for depth, row := range strings.Split(table, "\n") {
		for _, m := range folder.FindAllStringSubmatch(row, -1) {
			all[m[1]] = layer{name: strings.Fields(row)[1], depth: depth}
		}
	}
	return all
}

func (all layers) find(pkg string) (layer, bool) {
	if strings.HasSuffix(pkg, "test") {
		pkg = "*test"
	}
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if l, ok := all[pkg]; ok {
			return l, true
		}
	}
	return layer{}, false
}

// restrictedImports are packages that only some others may import, whatever their layer.
var restrictedImports = []struct{ packages, importers *regexp.Regexp }{
	{regexp.MustCompile(`^server/internal/\w+service$`), regexp.MustCompile(`^server$`)},
	{regexp.MustCompile(`^internal/cli/\w+cmd$`), regexp.MustCompile(`^internal/cli$`)},
	{regexp.MustCompile(`^cloud/digitalocean$`), regexp.MustCompile(`^(internal/(agent|dev|cli/cloudaccount)$|test/)`)},
}

// TestLayers fails on an import within this module that architecture.md does not allow.
func TestLayers(t *testing.T) {
	all := readLayers(t)
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}}{{range .Imports}} {{.}}{{end}}`, module+"...").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		pkg := strings.TrimPrefix(fields[0], module)
		own, ok := all.find(pkg)
		if !ok {
			t.Errorf("%s is in no layer: move it into one of the folders that docs/architecture.md lists", pkg)
		}
		for _, imported := range fields[1:] {
			target, isOurs := strings.CutPrefix(imported, module)
			if !isOurs {
				continue
			}
			other, ok := all.find(target)
			if ok && other.depth < own.depth {
				t.Errorf("%s (%s) imports %s from a higher layer (%s)", pkg, own.name, target, other.name)
			}
			if strings.HasPrefix(pkg, "internal/ui") && other.name == "Controllers" {
				t.Errorf("%s imports the controller %s: views display what the API sends, and take names from the model", pkg, target)
			}
			for _, rule := range restrictedImports {
				if rule.packages.MatchString(target) && !rule.importers.MatchString(pkg) {
					t.Errorf("%s imports %s, which only %s may import", pkg, target, rule.importers)
				}
			}
		}
	}
}
