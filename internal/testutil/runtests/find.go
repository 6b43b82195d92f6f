package main

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// testID names a test, an example or a fuzz target. The go command's events have the same two members.
type testID struct {
	Package string `json:"package"`
	Test    string `json:"test"`
}

type test struct {
	testID
	traits

	dir string // of its package
	// isSimulated means that the test's file uses simulated time.
	isSimulated bool
}

// listedPackage is a package as `go list` describes it.
type listedPackage struct {
	ImportPath   string
	Dir          string
	TestGoFiles  []string
	XTestGoFiles []string
}

// findTests returns everything that `go test` would run in the packages.
func findTests(ctx context.Context, dir string, patterns []string) ([]test, error) {
	out, err := runGo(ctx, dir, append([]string{"list", "-find", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles"}, patterns...)...)
	if err != nil {
		return nil, fmt.Errorf("list the packages: %w", err)
	}

	var all []test
	for packages := json.NewDecoder(strings.NewReader(out)); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the list of packages: %w", err)
		}
		tests, err := p.readTests()
		if err != nil {
			return nil, err
		}
		all = append(all, tests...)
	}
	return all, nil
}

func (p listedPackage) readTests() ([]test, error) {
	positions := token.NewFileSet()

	var files []*ast.File
	var functions []*ast.FuncDecl
	usesSynctest := map[*token.File]bool{}
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		inFile := testFunctions(file)
		if err := rejectStrayDirectives(positions, file, inFile); err != nil {
			return nil, err
		}
		files = append(files, file)
		usesSynctest[positions.File(file.Pos())] = slices.ContainsFunc(file.Imports, isSynctest)
		functions = append(functions, inFile...)
	}

	defaults, err := readDefaults(positions, files)
	if err != nil {
		return nil, err
	}

	var tests []test
	for _, f := range functions {
		t := test{testID{p.ImportPath, f.Name.Name}, defaults, p.Dir, usesSynctest[positions.File(f.Pos())]}
		if err := t.applyComment(positions, f.Doc); err != nil {
			return nil, err
		}
		// The go command selects by name, and allows the same name in a package and in its external tests.
		if slices.ContainsFunc(tests, func(other test) bool { return other.Test == t.Test }) {
			return nil, fmt.Errorf("%s: this folder has two tests named %s: rename one", positions.Position(f.Pos()), t.Test)
		}
		tests = append(tests, t)
	}
	return tests, nil
}

func isSynctest(i *ast.ImportSpec) bool { return i.Path.Value == `"testing/synctest"` }

// readDefaults returns the traits of a package's tests that have no directives of their own.
func readDefaults(positions *token.FileSet, files []*ast.File) (traits, error) {
	defaults := defaultTraits
	declaring := filter(files, func(file *ast.File) bool { return len(directivesIn(file.Doc)) > 0 })

	switch len(declaring) {
	case 0:
		return defaults, nil
	case 1:
		err := defaults.applyComment(positions, declaring[0].Doc)
		return defaults, err
	default:
		return defaults, fmt.Errorf("%s: these directives apply to the whole package, and so do those of %s: keep them in one file",
			positions.Position(declaring[1].Package), positions.Position(declaring[0].Package))
	}
}

// testName is the go command's rule for the names of tests and fuzz targets.
var testName = regexp.MustCompile(`^(Test|Fuzz)(\P{Ll}|$)`)

func testFunctions(file *ast.File) (functions []*ast.FuncDecl) {
	hasOutput := map[string]bool{} // An example without an output comment is only compiled.
	for _, example := range doc.Examples(file) {
		hasOutput["Example"+example.Name] = example.Output != "" || example.EmptyOutput
	}

	for _, declaration := range file.Decls {
		f, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || f.Recv != nil {
			continue
		}
		isTest := testName.MatchString(f.Name.Name) && !takesTestingM(f)
		if isTest || hasOutput[f.Name.Name] {
			functions = append(functions, f)
		}
	}
	return functions
}

// takesTestingM tells the usual TestMain from an ordinary test of that name.
func takesTestingM(f *ast.FuncDecl) bool {
	parameters := f.Type.Params.List
	return len(parameters) == 1 && strings.HasSuffix(types.ExprString(parameters[0].Type), "M")
}

// rejectStrayDirectives fails on a directive that would have no effect.
func rejectStrayDirectives(positions *token.FileSet, file *ast.File, tests []*ast.FuncDecl) error {
	for _, comment := range file.Comments {
		isAboveTest := slices.ContainsFunc(tests, func(f *ast.FuncDecl) bool { return f.Doc == comment })
		if isAboveTest || comment == file.Doc {
			continue
		}
		if stray := directivesIn(comment); len(stray) > 0 {
			return fmt.Errorf("%s: %s applies to nothing: put it directly above a test function or the package clause",
				positions.Position(stray[0].Pos()), stray[0].Text)
		}
	}
	return nil
}
