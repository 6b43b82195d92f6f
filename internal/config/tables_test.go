package config

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var update = flag.Bool("update", false, "write the tables of keys and the comments of the API's fields anew")

// definitions is the folder of the API's definition.
const definitions = "../../proto/"

// TestKeyTables fails when the tables of keys in docs/configuration.md, or what the comments of the API's fields say of values and
// defaults, is not what the types declare. `make generate` writes both. A comment before each table names the key below which it has
// all that have no table of their own; that of the rest names a dot.
func TestKeyTables(t *testing.T) {
	rows := keyRows(t)
	compare(t, docsPage, func(page string) string { return withTables(page, rows) })
	compare(t, "schema/keys.tsv", func(string) string { return formatKeyTable(rows) })
	declared := map[string]string{}
	for _, r := range rows {
		declared[r.field] = r.declared
	}
	for _, file := range messageFiles {
		compare(t, definitions+file, func(text string) string { return withDeclared(text, declared) })
	}
}

// messageFiles define the messages that have what people set.
var messageFiles = []string{"doproxy/v1/resources.proto", "doproxy/v1/autoscaling.proto", "doproxy/v1/rollout.proto"}

// compare fails if a file is not as write would have it, or writes it.
func compare(t *testing.T, file string, write func(string) string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	switch want := write(string(text)); {
	case want == string(text):
	case !*update:
		t.Errorf("%s is not what the code declares: run make generate", file)
	default:
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// row describes a key.
type row struct {
	key, values, unset, changes, meaning string
	// field is that of the API, such as Pool.min, and declared what its comment says of values and default.
	field, declared string
}

var tablePattern = regexp.MustCompile(`(?m)^(<!-- make generate: (\S+) -->\n\n)(?:A change to any .*\n\n)?(?:\|.*\n)*\n?`)

// withTables returns a page with its tables written anew.
func withTables(page string, rows []row) string {
	tables := map[string][]row{}
	for _, found := range tablePattern.FindAllStringSubmatch(page, -1) {
		tables[found[2]] = []row{}
	}
	for _, r := range rows {
		at := r.key
		for tables[at] == nil && at != "." {
			at = cmp.Or(at[:max(0, strings.LastIndex(at, "."))], ".")
		}
		tables[at] = append(tables[at], r)
	}
	return tablePattern.ReplaceAllStringFunc(page, func(old string) string {
		found := tablePattern.FindStringSubmatch(old)
		return found[1] + formatTable(tables[found[2]]) + "\n"
	})
}

// formatKeyTable returns the rows as KeyRows reads them.
func formatKeyTable(rows []row) string {
	var out strings.Builder
	for _, r := range rows {
		fmt.Fprintln(&out, strings.Join([]string{strings.TrimPrefix(r.key, "pools[]."), r.values, r.unset, r.changes, r.meaning}, "\t"))
	}
	return out.String()
}

func formatTable(rows []row) string {
	lines := [][]string{{"key", "values", "default", "a change", "meaning"}, {"---", "---", "---", "---", "---"}}
	for _, r := range rows {
		lines = append(lines, []string{"`" + strings.TrimPrefix(r.key, "pools[].") + "`", r.values, r.unset, r.changes, r.meaning})
	}
	hasChanges := slices.ContainsFunc(rows, func(r row) bool { return r.changes != rows[0].changes })
	var out strings.Builder
	if !hasChanges && len(rows) > 0 && rows[0].changes != "" {
		fmt.Fprintf(&out, "A change to any of these keys %s.\n\n", rows[0].changes)
	}
	for _, cells := range lines {
		if !hasChanges {
			cells = slices.Delete(cells, 3, 4)
		}
		for i := range cells {
			cells[i] = strings.ReplaceAll(cells[i], "|", `\|`)
		}
		fmt.Fprintf(&out, "| %s |\n", strings.Join(cells, " | "))
	}
	return out.String()
}

var (
	messageLine  = regexp.MustCompile(`^message (\w+) \{`)
	fieldLine    = regexp.MustCompile(`^  (?:optional |repeated |map)?\S+ (?:string> )?(\w+) = \d+`)
	declaredLine = regexp.MustCompile(`^  // (Values|Default): `)
)

// withDeclared returns a file of the API's definition in which the comments of fields end with what is declared of them.
func withDeclared(text string, declared map[string]string) string {
	var lines []string
	message := ""
	for line := range strings.SplitSeq(text, "\n") {
		if found := messageLine.FindStringSubmatch(line); found != nil {
			message = found[1]
		}
		if found := fieldLine.FindStringSubmatch(line); found != nil {
			if more := declared[message+"."+found[1]]; more != "" {
				lines = append(lines, "  // "+more)
			}
		}
		if !declaredLine.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// keyRows describes every key that holds a value, in the order of the types.
func keyRows(t *testing.T) []row {
	t.Helper()
	compiler := protocompile.Compiler{
		Resolver:       protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{definitions}}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(t.Context(), messageFiles...)
	if err != nil {
		t.Fatal(err)
	}
	w := &rowWriter{t: t, definition: files.AsResolver(), types: map[string]*ast.StructType{}}
	w.object("", reflect.TypeFor[File](), nil, "")
	return w.rows
}

// messages stand for the types of keys that the API has too.
var messages = map[reflect.Type]proto.Message{
	reflect.TypeFor[inventory.Limits](): new(pb.Limits), reflect.TypeFor[inventory.Ingress](): new(pb.Ingress), reflect.TypeFor[PoolFile](): new(pb.Pool),
	reflect.TypeFor[inventory.Notifications]():    new(pb.Notifications),
	reflect.TypeFor[inventory.Defaults]():         new(pb.Defaults),
	reflect.TypeFor[inventory.LoadBalancers]():    new(pb.LoadBalancers),
	reflect.TypeFor[inventory.FirewallSettings](): new(pb.FirewallSettings),
	reflect.TypeFor[inventory.Backups]():          new(pb.Backups),
}

type rowWriter struct {
	t          *testing.T
	definition linker.Resolver            // with comments, which the compiled API lacks
	types      map[string]*ast.StructType // as they are written, by package and name
	rows       []row
}

// effects says what the tag changes means.
var effects = map[string]string{"droplets": "replaces droplets", "haproxy": "reconfigures HAProxy", "nothing": "no rollout or reload"}

// object describes the fields of a type. m stands for it in the API; nil is none. effect is what a change of them does.
func (w *rowWriter) object(path string, of reflect.Type, m protoreflect.MessageDescriptor, effect string) {
	start := reflect.New(of)
	if b, ok := reflect.TypeAssert[beginner](start); ok {
		b.begin()
	}
	fields := schema.Of(of)
	for i := range fields {
		f, at := &fields[i], join(path, fields[i].Name)
		if slices.Contains(oldKeys, at) {
			continue // they have a table that says what they have become
		}
		var field protoreflect.FieldDescriptor
		if m != nil {
			if field = m.Fields().ByName(protoreflect.Name(api.FieldPath(f.Name))); field == nil {
				w.t.Errorf("%s has no field for %s", m.FullName(), at)
				continue
			}
		}
		isList := f.IsList()
		effect := cmp.Or(f.Tag.Get("changes"), effect)
		if f.IsStruct() {
			if isList {
				if field != nil {
					w.rows = append(w.rows, row{key: at + "[]", values: "list" + limitOf(f), unset: "none", changes: effects[effect], meaning: w.comment(field)})
				}
				at += "[]"
			}
			var inner protoreflect.MessageDescriptor
			if message := messages[f.Type]; message != nil {
				inner = message.ProtoReflect().Descriptor()
			} else if field != nil {
				inner = field.Message()
			}
			w.object(at, f.Type, inner, effect)
			continue
		}
		r := row{key: at, values: valuesOf(f, isList), unset: unsetOf(f, field), changes: effects[effect]}
		if field != nil && (isList || f.Type.Kind() == reflect.Map) {
			r.values += limitOf(f)
		}
		if begun := start.Elem().FieldByIndex(f.Index); !begun.IsZero() {
			r.unset = schema.Text(begun)
		}
		if field == nil {
			r.meaning = w.goComment(of, f.Index)
		} else {
			r.meaning, r.field, r.declared = w.comment(field), string(m.Name())+"."+string(field.Name()), declaredOf(f, r.unset)
		}
		w.rows = append(w.rows, r)
		if file := f.Tag.Get("file"); file != "" {
			w.rows = append(w.rows, row{key: join(path, file), values: "file", changes: effects[effect],
				meaning: fmt.Sprintf("Reads `%s` from a file.", f.Name)})
		}
	}
}

// subject is what the comment of a field begins with: its name and a verb.
var subject = regexp.MustCompile(`^\w+ (?:is|are|has|means that|says) `)

// goComment returns the first paragraph of the comment of a field that the API does not have. Further ones are for programmers.
func (w *rowWriter) goComment(of reflect.Type, index []int) string {
	for _, i := range index[:len(index)-1] {
		of = of.Field(i).Type
	}
	name := of.Field(index[len(index)-1]).Name
	for _, f := range w.source(of).Fields.List {
		if len(f.Names) > 0 && f.Names[0].Name == name && f.Doc != nil {
			paragraph, _, _ := strings.Cut(f.Doc.Text(), "\n\n")
			text := subject.ReplaceAllString(strings.Join(strings.Fields(paragraph), " "), "")
			return strings.ToUpper(text[:1]) + text[1:]
		}
	}
	w.t.Errorf("%s.%s has no comment", of, name)
	return ""
}

// source returns a type of this module as it is written.
func (w *rowWriter) source(of reflect.Type) *ast.StructType {
	if found := w.types[of.String()]; found != nil {
		return found
	}
	folder := "../.." + strings.TrimPrefix(of.PkgPath(), "github.com/doproxy/doproxy")
	names, err := filepath.Glob(folder + "/*.go")
	if err != nil {
		w.t.Fatal(err)
	}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			w.t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if body, ok := spec.Type.(*ast.StructType); ok {
					w.types[file.Name.Name+"."+spec.Name.Name] = body
				}
			}
			return true
		})
	}
	return w.types[of.String()]
}

// valuesOf says what a field can be: its words, its bounds, or the kind of its text.
func valuesOf(f *schema.Field, isList bool) string {
	kind := strings.ReplaceAll(f.Tag.Get("check"), "_", " ")
	switch {
	case bounds(f) != "":
		return bounds(f)
	case f.Type.Kind() == reflect.Bool:
		return "boolean"
	case kind == "" && f.Type.Kind() == reflect.Struct:
		return strings.ToLower(f.Type.Name())
	case f.Tag.Get("path") != "":
		return "path"
	case kind == "" && isList:
		return "list"
	case kind == "":
		return map[bool]string{true: "mapping", false: "text"}[f.Type.Kind() == reflect.Map]
	case isList && strings.HasSuffix(kind, "s"):
		return kind + "es"
	case isList || f.Type.Kind() == reflect.Map:
		return kind + "s"
	}
	return kind
}

// limitOf says how many entries a list or a map may have.
func limitOf(f *schema.Field) string { return fmt.Sprintf(", at most %d", f.MaxEntries()) }

func bounds(f *schema.Field) string {
	if last := len(f.OneOf) - 1; last > 0 {
		return strings.Join(f.OneOf[:last], ", ") + " or " + f.OneOf[last]
	}
	return f.Range()
}

// unsetOf says what holds if a key is left out.
func unsetOf(f *schema.Field, field protoreflect.FieldDescriptor) string {
	var behavior []annotations.FieldBehavior
	if field != nil {
		behavior, _ = proto.GetExtension(field.Options(), annotations.E_FieldBehavior).([]annotations.FieldBehavior)
	}
	switch {
	case f.Tag.Get("infile") != "":
		return f.Tag.Get("infile")
	case f.Default.IsValid():
		return schema.Text(f.Default)
	case !f.IsOptional(), slices.Contains(behavior, annotations.FieldBehavior_REQUIRED):
		return "required"
	case f.Tag.Get("initial") != "":
		return f.Tag.Get("initial")
	}
	return f.Unset()
}

// declaredOf is the last line of the comment in the API.
func declaredOf(f *schema.Field, unset string) string {
	var parts []string
	if values := bounds(f); values != "" {
		parts = append(parts, "Values: "+values+".")
	}
	if f.Default.IsValid() || f.Tag.Get("none") != "" {
		parts = append(parts, "Default: "+unset+".")
	}
	return strings.Join(parts, " ")
}

// comment returns the first paragraph of the comment of an API's field, but for what is declared. Further ones are for callers of the API.
func (w *rowWriter) comment(field protoreflect.FieldDescriptor) string {
	written, err := w.definition.FindDescriptorByName(field.FullName())
	if err != nil {
		w.t.Fatal(err)
	}
	text, _, _ := strings.Cut(written.ParentFile().SourceLocations().ByDescriptor(written).LeadingComments, "\n\n")
	var words []string
	for line := range strings.Lines(text) {
		if !declaredLine.MatchString("  //" + line) {
			words = append(words, strings.Fields(line)...)
		}
	}
	if len(words) == 0 {
		w.t.Errorf("%s has no comment", field.FullName())
	}
	return strings.Join(words, " ")
}
