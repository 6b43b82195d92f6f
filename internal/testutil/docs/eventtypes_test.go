package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/model/condition"
)

const catalogFolder = "internal/model/condition"

// codeFile is a Go file that is not a test.
type codeFile struct {
	path      string
	syntax    *ast.File
	positions *token.FileSet
	// constants has the value of every constant of a type in the repository, by a name such as "fleet.EventHeld".
	constants map[string]string
}

func (f codeFile) at(n ast.Node) string {
	return f.path + ":" + strconv.Itoa(f.positions.Position(n.Pos()).Line)
}

func (f codeFile) mayDeclareTypes() bool {
	return filepath.Dir(f.path) == catalogFolder || f.path == "inventory/events.go"
}

// typeOf returns the type whose constant n names, or "".
func (f codeFile) typeOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.Ident:
		return f.constants[f.syntax.Name.Name+"."+n.Name]
	case *ast.SelectorExpr:
		return f.constants[strings.Replace(types.ExprString(n), "catalog.", "condition.", 1)]
	case *ast.CallExpr:
		if types.ExprString(n.Fun) == "string" {
			return f.typeOf(n.Args[0])
		}
	}
	return ""
}

// valueSpecs returns the file's declarations of constants and variables that have one value.
func (f codeFile) valueSpecs() (all []*ast.ValueSpec) {
	for n := range ast.Preorder(f.syntax) {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			all = append(all, spec)
		}
	}
	return all
}

// declaredType returns the type that a declaration spells out, or "".
func declaredType(spec *ast.ValueSpec) string {
	if spec.Type == nil || !strings.HasSuffix(types.ExprString(spec.Type), "EventType") {
		return ""
	}
	value, _ := strconv.Unquote(types.ExprString(spec.Values[0]))
	return value
}

func parseCodeFiles(t *testing.T) (all []codeFile) {
	t.Helper()
	positions := token.NewFileSet()
	constants := map[string]string{}
	isCode := func(path string) bool { return filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") }
	for _, path := range repositoryFiles(t, isCode) {
		syntax, err := parser.ParseFile(positions, filepath.Join("..", path), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		f := codeFile{path, syntax, positions, constants}
		for _, spec := range f.valueSpecs() {
			if value := declaredType(spec); value != "" {
				constants[syntax.Name.Name+"."+spec.Names[0].Name] = value
			}
		}
		all = append(all, f)
	}
	for _, f := range all {
		f.recordAliases()
	}
	return all
}

func (f codeFile) recordAliases() {
	for _, spec := range f.valueSpecs() {
		if value := f.typeOf(spec.Values[0]); value != "" {
			f.constants[f.syntax.Name.Name+"."+spec.Names[0].Name] = value
		}
	}
}

// TestEventTypesAreDeclaredOnce fails unless each type has exactly one constant and one entry in the catalog.
func TestEventTypesAreDeclaredOnce(t *testing.T) {
	var declared []string
	for _, f := range parseCodeFiles(t) {
		for _, spec := range f.valueSpecs() {
			switch value := declaredType(spec); {
			case value == "":
			case !f.mayDeclareTypes():
				t.Errorf("%s: declare %s in %s", f.at(spec), value, catalogFolder)
			case slices.Contains(declared, value):
				t.Errorf("%s: %s already has a constant", f.at(spec), value)
			default:
				declared = append(declared, value)
			}
		}
	}
	slices.Sort(declared)
	if diff := cmp.Diff(declared, condition.Types()); diff != "" {
		t.Errorf("the catalog's types differ (-constants +entries):\n%s", diff)
	}
}

// TestEventTypesAreConstants fails where code writes the value of a type instead of its constant.
func TestEventTypesAreConstants(t *testing.T) {
	isType := map[string]bool{}
	for _, name := range condition.Types() {
		isType[strconv.Quote(name)] = strings.Contains(name, ".") // a plain word may mean something else
	}
	for _, f := range slices.DeleteFunc(parseCodeFiles(t), codeFile.mayDeclareTypes) {
		for n := range ast.Preorder(f.syntax) {
			if literal, ok := n.(*ast.BasicLit); ok && isType[literal.Value] {
				t.Errorf("%s: write the constant instead of %s", f.at(n), literal.Value)
			}
		}
	}
}

// TestEventTypesAreClassifiedInTheCatalog fails where other code has a table of types: three or more in one list, map, case, lookup
// switch, call or chain of comparisons. Whoever adds a type would not find that table.
func TestEventTypesAreClassifiedInTheCatalog(t *testing.T) {
	for _, f := range parseCodeFiles(t) {
		isForOlderAgents := f.path == "internal/ui/view/legacy.go" // they get no new types
		isTestRig := strings.HasPrefix(f.path, "test/")            // its expectations must not come from the catalog
		if filepath.Dir(f.path) == catalogFolder || isForOlderAgents || isTestRig {
			continue
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			listed := f.typesListedIn(n)
			if len(listed) < 3 {
				return true
			}
			t.Errorf("%s: got a table of the types %v, want a field or a trait of their entries in %s", f.at(n), listed, catalogFolder)
			return false
		})
	}
}

// typesListedIn returns the distinct types in an expression, or in the cases of a switch.
func (f codeFile) typesListedIn(n ast.Node) (listed []string) {
	if name := f.typeOf(n); name != "" {
		return []string{name}
	}
	for _, item := range itemsOf(n) {
		listed = append(listed, f.typesListedIn(item)...)
	}
	slices.Sort(listed)
	return slices.Compact(listed)
}

// itemsOf returns the parts of a node that may be the rows or cells of a table.
func itemsOf(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.CompositeLit:
		return n.Elts
	case *ast.KeyValueExpr:
		return []ast.Expr{n.Key, n.Value}
	case *ast.CallExpr:
		return n.Args
	case *ast.BinaryExpr:
		return []ast.Expr{n.X, n.Y}
	case *ast.ParenExpr:
		return []ast.Expr{n.X}
	case *ast.CaseClause:
		return n.List
	case *ast.SwitchStmt:
		return lookupKeys(n)
	}
	return nil
}

// lookupKeys returns the cases of a switch on a value that only return or assign a result. Running other code for each type is no table.
func lookupKeys(s *ast.SwitchStmt) (keys []ast.Expr) {
	if s.Tag == nil {
		return nil
	}
	for _, statement := range s.Body.List {
		clause := statement.(*ast.CaseClause)
		if len(clause.Body) != 1 {
			continue
		}
		switch clause.Body[0].(type) {
		case *ast.ReturnStmt, *ast.AssignStmt:
			keys = append(keys, clause.List...)
		}
	}
	return keys
}

// TestConditionsAreDeclared fails where code raises a condition with a constant that is declared as an event, and so has no severity.
func TestConditionsAreDeclared(t *testing.T) {
	for _, f := range parseCodeFiles(t) {
		for n := range ast.Preorder(f.syntax) {
			for _, value := range conditionValues(n) {
				if name := f.typeOf(value); name != "" && !condition.Of(name).IsCondition() {
					t.Errorf("%s raises %s as a condition: say so in its entry, with a severity and a fix", f.at(n), name)
				}
			}
		}
	}
}

// makesCondition matches the types and the functions that make conditions.
var makesCondition = regexp.MustCompile(`[cC]ondition$|^of(Pool|Node)$`)

// conditionValues returns the fields or arguments of a literal or call that makes a condition.
func conditionValues(n ast.Node) (values []ast.Expr) {
	if call, ok := n.(*ast.CallExpr); ok && makesCondition.MatchString(types.ExprString(call.Fun)) {
		return call.Args
	}
	if literal, ok := n.(*ast.CompositeLit); ok && makesCondition.MatchString(types.ExprString(literal.Type)) {
		for inner := range ast.Preorder(literal) {
			if pair, ok := inner.(*ast.KeyValueExpr); ok {
				values = append(values, pair.Value)
			}
		}
	}
	return values
}
