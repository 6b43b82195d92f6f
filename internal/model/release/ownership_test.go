package release

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	module  = "github.com/doproxy/doproxy"
	records = module + "/inventory"
)

// ownedTypes are the records of a rollout's state.
var ownedTypes = []string{"Rollout", "RolloutPause", "RolloutOutage", "Generation", "Crash", "GuardResult", "Baseline"}

// listedPackage is a part of the output of `go list`.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles, Imports        []string
}

// TestOnlyThisPackageChangesRollouts type-checks every package of the program that imports the records.
//
//test:schedule compiling
func TestOnlyThisPackageChangesRollouts(t *testing.T) {
	all, fset := listPackages(t), token.NewFileSet()
	exports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(all[path].Export) })

	var got []string
	for path, p := range all {
		if path != records && !slices.Contains(p.Imports, records) {
			continue
		}
		files, info := typeCheck(t, fset, exports, p)
		for _, file := range files {
			if name := fset.File(file.Pos()).Name(); changesRollouts(file, info) {
				got = append(got, strings.TrimPrefix(path, module+"/")+"/"+filepath.Base(name))
			}
		}
	}

	isOwn := func(file string) bool { return strings.HasPrefix(file, "internal/model/release/") }
	if !slices.ContainsFunc(got, isOwn) {
		t.Error("the check does not find the changes that this package makes")
	}
	got = slices.Sorted(slices.Values(slices.DeleteFunc(got, isOwn)))
	if len(got) > 0 {
		t.Errorf("%q change a rollout, want only this package to: call one of its functions instead", got)
	}
}

func listPackages(t *testing.T) map[string]listedPackage {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Imports", module+"/cmd/doproxy").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	all := map[string]listedPackage{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all[p.ImportPath] = p
	}
}

func typeCheck(t *testing.T, fset *token.FileSet, exports types.Importer, p listedPackage) (files []*ast.File, info *types.Info) {
	t.Helper()
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	if _, err := (&types.Config{Importer: exports}).Check(p.ImportPath, fset, files, info); err != nil {
		t.Fatal(err)
	}
	return files, info
}

// changesRollouts reports whether a file assigns to a member of an owned record, or fills in a new one.
func changesRollouts(file *ast.File, info *types.Info) (found bool) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			found = found || slices.ContainsFunc(n.Lhs, func(e ast.Expr) bool { return isOwnedMember(e, info) })
		case *ast.IncDecStmt:
			found = found || isOwnedMember(n.X, info)
		case *ast.CompositeLit:
			found = found || (len(n.Elts) > 0 && isOwned(info.TypeOf(n)))
		}
		return !found
	})
	return found
}

func isOwnedMember(e ast.Expr, info *types.Info) bool {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return e.Sel.Name != "Mod" && isOwned(info.TypeOf(e.X)) // the store sets Mod
	case *ast.IndexExpr:
		return isOwnedMember(e.X, info)
	case *ast.StarExpr:
		return isOwned(info.TypeOf(e))
	}
	return false
}

func isOwned(t types.Type) bool {
	if pointer, isPointer := t.(*types.Pointer); isPointer {
		t = pointer.Elem()
	}
	named, isNamed := t.(*types.Named)
	return isNamed && named.Obj().Pkg() != nil && named.Obj().Pkg().Path() == records && slices.Contains(ownedTypes, named.Obj().Name())
}
