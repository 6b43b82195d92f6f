package envfile_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/config/envfile"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// TestHerokuRecipe runs the manual's commands, with a function in place of Heroku's CLI.
//
//test:tier full (jq)
func TestHerokuRecipe(t *testing.T) {
	need.Installed(t, "jq")
	want := map[string]string{
		"GOOGLE_KEY": `{"private_key": "-----BEGIN KEY-----\nMIIE\n-----END KEY-----\n"}`,
		"PASSWORD":   "it's!x",
		"PEM":        "line 1\r\nline 2\n",
		"SHELL_LIKE": ` $HOME ${x} \$y "a" # b\`,
		"UNUSUAL":    "é\t\x1b\f",
		"EMPTY":      "",
	}
	config, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../../docs/migrating.md")
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile("(?s)```sh\n(heroku config .*?)```").FindSubmatch(page)
	if recipe == nil {
		t.Fatal("docs/migrating.md has no commands that begin with heroku config")
	}

	const heroku = `heroku() { case " $* " in " config "*"--json "*) cat ;; esac; }` + "\n"
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", heroku+string(recipe[1]))
	cmd.Dir = t.TempDir()
	cmd.Stdin = bytes.NewReader(config)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	file, err := os.ReadFile(filepath.Join(cmd.Dir, "secrets.env"))
	if err != nil {
		t.Fatal(err)
	}

	got, warnings, err := envfile.ParseSecrets(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("values (-want +got):\n%s", diff)
	}
	if len(warnings) > 0 {
		t.Errorf("got the warnings %q, want none", warnings)
	}
}
