// Command apicheck prints the incompatible changes between two versions of a module:
//
//	apicheck OLD_FOLDER NEW_FOLDER
//
// Unlike the apidiff command, it follows a type that moved to an internal package and left an alias.
package main

import (
	"fmt"
	"go/types"
	"log"
	"os"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// releaseFlags are the Makefile's RELEASE_FLAGS, with which the build cache may already have the old packages.
const releaseFlags = "-gcflags=./...=-N -l -dwarf=false"

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: apicheck OLD_FOLDER NEW_FOLDER")
	}
	for _, change := range apidiff.ModuleChanges(load(os.Args[1], releaseFlags), load(os.Args[2])).Changes {
		if !change.Compatible {
			fmt.Println("-", change.Message)
		}
	}
}

// load returns the packages of a module that are neither internal nor only tests.
func load(dir string, buildFlags ...string) *apidiff.Module {
	// With NeedDeps, the types would come from the source of all dependencies, and not from the build cache.
	const mode = packages.NeedName | packages.NeedFiles | packages.NeedModule | packages.NeedTypes | packages.NeedImports
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, BuildFlags: buildFlags}, "./...")
	if err != nil {
		log.Fatal(err)
	}
	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		log.Fatalf("cannot load the module in %s", dir)
	}
	module := &apidiff.Module{Path: all[0].Module.Path}
	for _, p := range all {
		if !isInternal(p.Types) && len(p.GoFiles) > 0 {
			adoptAliasedTypes(p.Types)
			module.Packages = append(module.Packages, p.Types)
		}
	}
	for _, p := range all {
		if isInternal(p.Types) {
			forgetPath(p.Types)
		}
	}
	return module
}

// forgetPath identifies an internal package's types by package and type name. Importers can use values of these types, but cannot
// spell their import path, so a move breaks nothing.
func forgetPath(p *types.Package) {
	pathless := types.NewPackage("internal/"+p.Name(), p.Name())
	for _, name := range p.Scope().Names() {
		if t, ok := p.Scope().Lookup(name).(*types.TypeName); ok && t.Pkg() == p {
			*t = *types.NewTypeName(t.Pos(), pathless, name, t.Type())
		}
	}
}

// adoptAliasedTypes gives internal types the package and name of their exported aliases, which is how importers know them.
// apidiff then compares their fields and methods, instead of reporting every use as changed.
func adoptAliasedTypes(p *types.Package) {
	for _, name := range p.Scope().Names() {
		alias, ok := p.Scope().Lookup(name).(*types.TypeName)
		if !ok || !alias.Exported() {
			continue
		}
		if target, ok := types.Unalias(alias.Type()).(*types.Named); ok && isInternal(target.Obj().Pkg()) {
			*target.Obj() = *types.NewTypeName(alias.Pos(), p, name, target.Origin())
		}
	}
}

func isInternal(p *types.Package) bool {
	return p != nil && strings.Contains(p.Path()+"/", "/internal/")
}
