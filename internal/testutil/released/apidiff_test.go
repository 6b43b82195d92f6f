package released_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

const (
	clientFile  = "client/client.go"
	serviceFile = "proto/doproxy/v1/service_grpc.pb.go"
	movedFile   = "moved/moved.go"

	aliasOf = "package moved\nimport \"example.com/m/internal/impl\"\ntype T = impl."
)

// module is a released module in miniature.
var module = map[string]string{
	"go.mod":   "module example.com/m\n\ngo 1.26.0\n",
	clientFile: "package client\nconst Limit = 1\nfunc Dial(string) {}\ntype Options struct{ A int }\ntype PoolServiceClient interface{ Get() }\n",
	serviceFile: "package v1\ntype PoolServiceClient interface{ GetPool(int) }\ntype PoolServiceServer interface{ GetPool(int) }\n" +
		"type Other interface{ Do() }\n",
	movedFile:      "package moved\ntype T struct{ A int }\nfunc (T) Do() {}\n",
	"user/user.go": "package user\nimport \"example.com/m/moved\"\nfunc Use(moved.T) {}\n",
	"internal/impl/impl.go": "package impl\ntype Same struct{ A int }\nfunc (Same) Do() {}\n" +
		"type NoField struct{}\nfunc (NoField) Do() {}\ntype NoMethod struct{ A int }\ntype Kept struct{}\n",
	"internal/new/impl/impl.go": "package impl\ntype Kept struct{}\n",
	"field/field.go":            "package field\nimport \"example.com/m/internal/impl\"\ntype T struct{ F *impl.Kept }\n",
	"fleet/fleet.go":            "package fleet\nfunc Plan() {}\n",
	"fleet/internal/x.go":       "package internal\nfunc Hidden() {}\n",
	"unlisted/unlisted.go":      "package unlisted\nfunc Free() {}\n",
	"intended/intended.go":      "package intended\nfunc Old() {}\nfunc Other() {}\n",

	"internal/testutil/released/breaks.txt": "go: ./intended.Old: removed\n",
}

// TestGoAPICheck runs the check of `make breaking` on changes of each kind.
//
//test:tier full (apicheck)
//test:schedule compiling
func TestGoAPICheck(t *testing.T) {
	apidiff := need.Built(t, "apicheck")
	script, err := filepath.Abs("../../../tools/apidiff/check.sh")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		file, old, new string // without old, the file is removed
		finding        string // empty: the check passes
	}{
		"new name":                {clientFile, "func Dial", "func Close() {}\nfunc Dial", ""},
		"new RPC":                 {serviceFile, "GetPool(int)", "GetPool(int); DrainPool()", ""},
		"internal package":        {"fleet/internal/x.go", "", "", ""},
		"unlisted package":        {"unlisted/unlisted.go", "", "", ""},
		"intended break":          {"intended/intended.go", "Old", "New", ""},
		"beside an intended one":  {"intended/intended.go", "func O", "func N", "go: ./intended.Other: removed"},
		"moved type":              {movedFile, module[movedFile], aliasOf + "Same", ""},
		"moved without a field":   {movedFile, module[movedFile], aliasOf + "NoField", "T.A: removed"},
		"moved without a method":  {movedFile, module[movedFile], aliasOf + "NoMethod", "T.Do: removed"},
		"moved internal package":  {"field/field.go", "internal/impl", "internal/new/impl", ""},
		"another internal type":   {"field/field.go", "Kept", "NoField", "T.F: changed"},
		"removed name":            {clientFile, "func Dial(string) {}", "", "client.Dial: removed"},
		"changed signature":       {clientFile, "Dial(string)", "Dial(string, ...int)", "client.Dial: changed"},
		"changed constant":        {clientFile, "Limit = 1", "Limit = 2", "client.Limit: value changed"},
		"no longer comparable":    {clientFile, "A int", "A int; B []int", "old is comparable, new is not"},
		"removed package":         {"fleet/fleet.go", "", "", "package example.com/m/fleet: removed"},
		"new method, own code":    {clientFile, "Get()", "Get(); Put()", "client.PoolServiceClient.Put: added"},
		"new method, not an RPC":  {serviceFile, "Do()", "Do(); Undo()", "v1.Other.Undo: added"},
		"changed RPC":             {serviceFile, "GetPool(int)", "GetPool(string)", "PoolServiceClient.GetPool: changed"},
		"renamed RPC":             {serviceFile, "GetPool", "FetchPool", "PoolServiceClient.GetPool: removed"},
		"code that does not load": {clientFile, "Dial(string)", "Dial(unknown)", "undefined: unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := commitModule(t)
			path := filepath.Join(dir, c.file)
			err := os.Remove(path)
			if c.old != "" {
				err = os.WriteFile(path, []byte(strings.ReplaceAll(module[c.file], c.old, c.new)), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			check := exec.Command(script, apidiff, "HEAD", "client", "proto/doproxy/v1", "moved", "user", "field", "fleet", "intended")
			check.Dir = dir
			out, err := check.CombinedOutput()
			if (err != nil) != (c.finding != "") || !strings.Contains(string(out), c.finding) {
				t.Errorf("got %v, want the finding %q:\n%s", err, c.finding, out)
			}
		})
	}
}

// commitModule returns a new repository whose only commit has the module.
func commitModule(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range module {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	commit := exec.Command("sh", "-ec", "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm release")
	commit.Dir, commit.Env = dir, []string{"PATH=" + os.Getenv("PATH")} // without the user's settings, or the GIT_DIR of a hook
	if out, err := commit.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}
