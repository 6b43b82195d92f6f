// Command apicheck prints the incompatible changes between two versions of some packages of a module:
//
//	apicheck OLD_FOLDER NEW_FOLDER PACKAGE...
//
// A package is named by its folder in the module. Unlike the apidiff command, apicheck follows a type that moved to an internal
// package and left an alias.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 4 {
		log.Fatal("usage: apicheck OLD_FOLDER NEW_FOLDER PACKAGE...")
	}
	folders := os.Args[3:]
	before, after := load(os.Args[1], folders), load(os.Args[2], folders)
	for _, folder := range folders {
		if !hasPackage(before, folder) && !hasPackage(after, folder) {
			log.Fatalf("neither version has the package %s", folder)
		}
	}

	for _, change := range apidiff.ModuleChanges(before, after).Changes {
		if !change.Compatible {
			fmt.Println(change.Message)
		}
	}
}

func hasPackage(module *apidiff.Module, folder string) bool {
	return slices.ContainsFunc(module.Packages, func(p *types.Package) bool { return p.Path() == module.Path+"/"+folder })
}

// load returns the packages in some folders of a module.
func load(dir string, folders []string) *apidiff.Module {
	all := readDeclarations(dir)
	module := &apidiff.Module{Path: all[0].Module.Path}
	for _, p := range all {
		if !isInternal(p.Types) && len(p.GoFiles) > 0 {
			adoptAliasedTypes(p.Types)
		}
		if slices.Contains(folders, strings.TrimPrefix(p.PkgPath, module.Path+"/")) {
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

// readDeclarations returns the types of a module's packages. It reads them from the source in seconds, whereas compiling a release and
// its dependencies would take minutes.
func readDeclarations(dir string) []*packages.Package {
	const mode = packages.NeedName | packages.NeedFiles | packages.NeedModule | packages.NeedTypes | packages.NeedImports |
		packages.NeedDeps | packages.NeedSyntax
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode, ParseFile: parseWithoutBodies}, "./...")
	if err != nil {
		log.Fatal(err)
	}

	// Soft errors, such as a missing body or an unused import, leave the types intact.
	for p := range packages.Postorder(all) {
		if !slices.ContainsFunc(p.TypeErrors, func(e types.Error) bool { return !e.Soft }) {
			p.Errors = slices.DeleteFunc(p.Errors, func(e packages.Error) bool { return e.Kind == packages.TypeError })
		}
	}
	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		log.Fatalf("cannot load the module in %s", dir)
	}
	return all
}

func parseWithoutBodies(positions *token.FileSet, name string, source []byte) (*ast.File, error) {
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
	return file, nil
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
