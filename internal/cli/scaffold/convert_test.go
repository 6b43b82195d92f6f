package scaffold_test

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
)

var update = flag.Bool("update", false, "rewrite the pool files in testdata")

// samples are the folders of testdata, with the file to convert.
var samples = map[string]string{
	"appplatform": ".do/app.yaml", "compose": "compose.yaml", "fly": "fly.toml", "heroku": "Procfile", "kamal": "config/deploy.yml",
}

func TestFormats(t *testing.T) {
	for name := range samples {
		t.Run(name, func(t *testing.T) {
			folder := os.DirFS(filepath.Join("testdata", name))
			source, warnings := manifest.Find(folder)
			app := scaffold.App{Name: "web", Image: "shop", Source: source}
			app.Detect(folder)
			if warnings = append(warnings, app.Check("pools.yml")...); len(warnings) > 0 {
				t.Errorf("got the warnings %q, want none", warnings)
			}
			got, err := app.File()
			if err != nil {
				t.Fatal(err)
			}

			golden := filepath.Join("testdata", name, "pools.yml")
			if *update {
				os.WriteFile(golden, got, 0o600)
			}
			want, _ := os.ReadFile(golden)
			if diff := cmp.Diff(string(want), string(got)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestCheckNamesTheObstacle(t *testing.T) {
	source := manifest.Manifest{Env: map[string]string{"TEXT": strings.Repeat("a", 20_000)}}
	got := strings.Join(detected(scaffold.App{Name: "web", Image: "shop", Source: source}).Check("pools.yml"), "\n")
	if want := "apply will reject pools.yml"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

// FuzzFormats checks that no text of another tool's file breaks the pool file's syntax.
func FuzzFormats(f *testing.F) {
	for folder, name := range samples {
		data, err := os.ReadFile(filepath.Join("testdata", folder, name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(data))
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, name := range samples {
			source, err := manifest.Read(folderOf(map[string]string{name: text}), name)
			if err != nil {
				continue
			}
			data, err := detected(scaffold.App{Name: "web", Image: "shop", Source: source}).File()
			if err == nil {
				err = yaml.Unmarshal(data, new(any))
			}
			if err != nil {
				t.Errorf("as %s: got %v, want valid YAML:\n%s", name, err, data)
			}
		}
	})
}
