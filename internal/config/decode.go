package config

import (
	"encoding"
	"encoding/base64"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Bounds on what one file may ask of the decoder, which an alias of aliases
// could otherwise multiply without end.
const (
	maxDepth = 40
	maxNodes = 200_000
	// maxValues holds whatever a file's size, and maxEntries for one list.
	maxValues  = 1 << 20
	maxEntries = 20_000
)

// decoder fills a struct from a YAML document. It goes on after an error, so
// that all errors of a file are found, and notes the line of every key.
type decoder struct {
	*problems
	nodes int
	texts []namedText
	// open are the mappings that are being decoded, the outermost first.
	open []section
	// isWorker means that the pool that is being decoded is a worker pool. It is known before the pool's first key is decoded.
	isWorker bool
	// hasPools means that the document has the key pools. hasBarePool means that a pool outside of that list was reported.
	hasPools, hasBarePool bool
}

// namedText is a text that stands in another file.
type namedText struct {
	key, file string             // the key that names the file
	field     string             // the key that the text could have stood at
	text      *string            // where it belongs
	variables *map[string]string // in place of text, for an env file
}

// decode fills the struct that v points to with a document. It returns the texts that others files have.
func decode(p *problems, body *yaml.Node, v any) []namedText {
	d := &decoder{problems: p, hasPools: hasKey(body, "pools")}
	d.value("", body, reflect.ValueOf(v).Elem(), new(schema.Field), 0)
	return d.texts
}

// beginner is a struct some of whose fields are not zero when they are left out.
type beginner interface{ begin() }

// plain follows an alias and checks the tag of a node. It returns nil after it
// has reported an error.
func (d *decoder) plain(path string, n *yaml.Node, f *schema.Field) *yaml.Node {
	line := n.Line
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if n.Style&yaml.TaggedStyle == 0 {
		return n
	}
	switch n.ShortTag() {
	case "!!str", "!!int", "!!float", "!!bool", "!!map", "!!seq", "!!null":
		return n
	case "!!binary":
		if f.Tag.Get("binary") != "" || f.Tag.Get("file") != "" {
			return n
		}
	}
	d.addAt(line, path, fmt.Sprintf("the tag %s is not supported here: remove it", show(n.ShortTag())))
	return nil
}

var (
	secretType = reflect.TypeFor[Secret]()
	moneyType  = reflect.TypeFor[inventory.MicroDollars]()
)

func isDuration(t reflect.Type) bool { return t.Kind() == reflect.Int64 && t.Name() == "Duration" }

// value decodes one node into v. A null leaves v as it is.
func (d *decoder) value(path string, n *yaml.Node, v reflect.Value, f *schema.Field, depth int) {
	if d.isFull() {
		return
	}
	most := min(maxNodes+len(d.data), maxValues) // without aliases, a value takes a byte at least
	if d.nodes++; d.nodes > most || depth > maxDepth {
		if d.nodes <= most+1 || depth > maxDepth {
			d.addAt(n.Line, path, "is too large: shorten it")
		}
		return
	}
	n = d.plain(path, n, f)
	if n == nil || isNull(n) {
		return
	}
	if n.Kind == yaml.ScalarNode && n.Style == 0 && isInCurlyQuotes(n.Value) {
		quote, _ := utf8.DecodeRuneInString(n.Value)
		d.addAt(n.Line, path, curlyQuoteError(quote))
		return
	}
	switch {
	case v.Kind() == reflect.Pointer:
		fresh := reflect.New(v.Type().Elem())
		before := len(d.errors)
		d.value(path, n, fresh.Elem(), f, depth+1)
		if len(d.errors) == before {
			v.Set(fresh)
		}
	case isText(v):
		d.parsed(path, n, v, f)
	case v.Kind() == reflect.Struct:
		d.mapping(path, n, v, depth)
	case v.Kind() == reflect.Map:
		d.table(path, n, v, f, depth)
	case v.Kind() == reflect.Slice:
		d.list(path, n, v, f, depth)
	default:
		d.scalar(path, n, v, f)
	}
}

// isText says that a struct is written as text, such as an address.
func isText(v reflect.Value) bool {
	_, ok := reflect.TypeAssert[encoding.TextUnmarshaler](v.Addr())
	return ok && v.Kind() == reflect.Struct
}

// parsed decodes a scalar into a value that reads itself from text.
func (d *decoder) parsed(path string, n *yaml.Node, v reflect.Value, f *schema.Field) {
	if n.Kind != yaml.ScalarNode {
		d.addAt(n.Line, path, got(n, false)+" is not a string: use a single value")
		return
	}
	if v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(n.Value)) != nil {
		d.addAt(n.Line, path, show(n.Value)+" "+checks.Text(f, n.Value))
	}
	d.note(path, n.Value, fmt.Sprint(v.Interface()))
}

// key is one that a mapping may have.
type key struct {
	*schema.Field
	isFile bool // the value names a file that has the text
}

// keysIn returns the keys that stand for a struct's fields, in order, and where each one goes.
func keysIn(t reflect.Type) (names []string, keys map[string]key) {
	fields := schema.Of(t)
	keys = make(map[string]key, len(fields))
	for i := range fields {
		f := &fields[i]
		names, keys[f.Name] = append(names, f.Name), key{f, false}
		if file := f.Tag.Get("file"); file != "" {
			names, keys[file] = append(names, file), key{f, true}
		}
	}
	return names, keys
}

func (d *decoder) mapping(path string, n *yaml.Node, v reflect.Value, depth int) {
	if n.Kind != yaml.MappingNode {
		d.addShape(n.Line, path, got(n, false)+" is not a mapping: add keys below it, such as "+exampleKey(v.Type()))
		return
	}
	if b, ok := reflect.TypeAssert[beginner](v.Addr()); ok {
		b.begin()
	}
	schema.Begin(v)
	if v.Type() == poolType {
		d.isWorker = isWorkerPool(n)
	}
	d.open = append(d.open, section{path, v.Type()})
	defer func() { d.open = d.open[:len(d.open)-1] }()
	seen := make(map[string]int)
	_, keys := keysIn(v.Type())
	pairs(n, func(k, value *yaml.Node) {
		if d.isFull() {
			return
		}
		if isMerge(k) {
			d.reportMerge(path, value)
			return
		}
		name, ok := keyOf(k)
		if !ok {
			d.addAt(k.Line, path, "has a key that is a list or a mapping: keys must be strings")
			return
		}
		at := join(path, showKey(name))
		f, ok := keys[name]
		if !ok {
			if why := typingErrorIn(name + " "); why != "" {
				d.addAt(k.Line, "", why)
				return
			}
			d.reportUnknown(k, value, name)
			return
		}
		if d.isRepeated(seen, name, at, k.Line) {
			return
		}
		if !isNull(value) {
			d.lines[at] = k.Line
		}
		into := v.FieldByIndex(f.Index)
		if f.isFile {
			t := namedText{key: at, field: join(path, f.Name)}
			t.text, _ = reflect.TypeAssert[*string](into.Addr())
			t.variables, _ = reflect.TypeAssert[*map[string]string](into.Addr())
			d.value(at, value, reflect.ValueOf(&t.file).Elem(), new(schema.Field), depth+1)
			d.texts = append(d.texts, t)
			return
		}
		into.SetZero() // schema.Begin may have set it
		d.value(at, value, into, f.Field, depth+1)
	})
}

// reportMerge reports the value of a key << that merger has left.
func (d *decoder) reportMerge(path string, value *yaml.Node) {
	d.addAt(value.Line, join(path, "<<"), "merges a value that is not a mapping, or itself: use the alias of a mapping, or a list of them")
}

// table decodes a mapping whose keys are the operator's own, of text to text.
func (d *decoder) table(path string, n *yaml.Node, v reflect.Value, f *schema.Field, depth int) {
	if n.Kind != yaml.MappingNode {
		d.addAt(n.Line, path, got(n, f.Name == "secrets")+" is not a mapping: add one name: value pair per line below it")
		return
	}
	out := reflect.MakeMap(v.Type())
	lines := map[string]int{}
	pairs(n, func(k, node *yaml.Node) {
		if isMerge(k) {
			d.reportMerge(path, node)
			return
		}
		key, _ := keyOf(k)
		at := join(path, showKey(key))
		if d.isRepeated(lines, key, at, k.Line) {
			return
		}
		d.lines[at] = k.Line
		value := reflect.New(v.Type().Elem()).Elem()
		d.value(at, node, value, f, depth+1)
		out.SetMapIndex(reflect.ValueOf(key), value)
	})
	v.Set(out)
}

func exampleKey(t reflect.Type) string {
	names, _ := keysIn(t)
	return names[0] + ":"
}

// list decodes a sequence; a lone scalar stands for a list of one.
func (d *decoder) list(path string, n *yaml.Node, v reflect.Value, f *schema.Field, depth int) {
	items := n.Content
	switch {
	case n.Kind == yaml.MappingNode:
		d.addShape(n.Line, path, "a mapping is not a list: begin each entry with \"- \"")
		return
	case n.Kind == yaml.ScalarNode && f.IsStruct():
		d.addShape(n.Line, path, got(n, false)+" is not a list: begin each entry with \"- \"")
		return
	case n.Kind == yaml.ScalarNode && f.Tag.Get("check") == "argument" && len(strings.Fields(n.Value)) > 1:
		d.addAt(n.Line, path, got(n, false)+` is not split into arguments: use a list, such as [npm, run, migrate] or [sh, -c, "a && b"]`)
		return
	case n.Kind == yaml.ScalarNode:
		items = []*yaml.Node{n}
	case v.Type().Elem() == poolType && len(items) > inventory.MaxPools:
		d.addAt(n.Line, path, tooManyPools)
		return
	case len(items) > maxEntries:
		d.addAt(n.Line, path, fmt.Sprintf("has %d entries, which no list may have: shorten it", len(items)))
		return
	}
	out := reflect.New(v.Type()).Elem()
	out.Set(reflect.MakeSlice(v.Type(), 0, len(items))) // entries must not move: d.texts points into them
	for _, item := range items {
		if item.Kind == yaml.ScalarNode && schema.AppendExpanded(out, item.Value) {
			continue
		}
		i := out.Len()
		out.Set(reflect.Append(out, reflect.Zero(v.Type().Elem())))
		at := index(path, i)
		d.lines[at] = item.Line
		if inner := d.plain(at, item, f); inner != nil && isNull(inner) {
			d.addf(at, "is empty: set a value or remove the entry")
			continue
		}
		d.value(at, item, out.Index(i), f, depth+1)
	}
	v.Set(out)
}

var tooManyPools = fmt.Sprintf("has more than %d pools, which is a cluster's limit: remove some", inventory.MaxPools)

// got describes a node for an error.
func got(n *yaml.Node, secret bool) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case secret || tokenLike.MatchString(n.Value):
		return hidden
	case isPlain(n):
		return show(n.Value)
	}
	return n.Value
}

// isPlain says that YAML takes a scalar for text, and not for a number or the like.
func isPlain(n *yaml.Node) bool {
	switch n.ShortTag() {
	case "!!int", "!!float", "!!bool", "!!null":
		return false
	}
	return n.Kind == yaml.ScalarNode
}

// switches are the words for true and false. YAML 1.1 has them all.
var switches = map[string]bool{"true": true, "yes": true, "on": true, "false": false, "no": false, "off": false}

// wholeNumbers are the kinds of fields that hold one.
var wholeNumbers = map[reflect.Kind]struct {
	bits    int
	example string
}{reflect.Int: {32, "20"}, reflect.Int64: {64, "4202645"}, reflect.Uint16: {32, "8080"}}

func (d *decoder) scalar(path string, n *yaml.Node, v reflect.Value, f *schema.Field) {
	wrong := func(fix string) {
		d.addAt(n.Line, path, got(n, v.Type() == secretType)+" is not "+fix)
	}
	number := n.ShortTag() == "!!int"
	isQuoted := n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 // "3000" is as good as 3000
	switch {
	case isDuration(v.Type()):
		t, err := inventory.ParseDuration(n.Value)
		switch {
		case number && n.Value == "0" && f != nil && f.Range() != "" && !strings.HasPrefix(f.Range(), "0"):
			wrong("a duration: use one from " + f.Range() + ", or omit the key for its default")
		case number:
			wrong("a duration: add a unit, such as " + n.Value + "s")
		case !isPlain(n) || err != nil:
			wrong("a duration: use a value such as 500ms, 30s or 5m")
		default:
			v.SetInt(int64(t))
		}
	case v.Kind() == reflect.String:
		d.text(path, n, v, f)
	case v.Kind() == reflect.Bool:
		b, ok := switches[strings.ToLower(n.Value)]
		if !ok {
			wrong("a boolean: use true or false")
			return
		}
		v.SetBool(b)
	case v.Type() == moneyType, v.Kind() == reflect.Float64:
		amount, err := strconv.ParseFloat(n.Value, 64)
		switch {
		case !number && !isQuoted && n.ShortTag() != "!!float" || err != nil || math.IsNaN(amount) || math.IsInf(amount, 0):
			wrong("a number: use a value such as 1.50")
		case v.CanFloat():
			v.SetFloat(amount)
		default:
			v.SetInt(int64(inventory.DollarsOf(amount)))
		}
	case v.CanInt(), v.CanUint():
		kind := wholeNumbers[v.Kind()]
		i, err := strconv.ParseInt(n.Value, 10, kind.bits)
		switch {
		case !number && !isQuoted || err != nil:
			wrong("an integer: use a value such as " + kind.example)
		case v.CanInt():
			v.SetInt(i)
		case i < 0 || v.OverflowUint(uint64(i)):
			d.addAt(n.Line, path, n.Value+" "+f.Want())
		default:
			v.SetUint(uint64(i))
		}
	default:
		panic("config: no decoder for " + v.Type().String())
	}
}

// text decodes a scalar into a string. One of digits only is text for a token or
// an id; the tag !!binary means base64. A field with the tag checked takes any scalar,
// because the check of its value says what is allowed.
func (d *decoder) text(path string, n *yaml.Node, v reflect.Value, f *schema.Field) {
	switch {
	case n.Kind != yaml.ScalarNode:
		d.addAt(n.Line, path, got(n, false)+" is not a string: use a single value")
	case n.ShortTag() == "!!binary":
		data, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(n.Value), ""))
		if err != nil {
			d.addAt(n.Line, path, "is not valid base64, which the !!binary tag requires: encode it with `base64`")
			return
		}
		v.SetString(string(data))
	case n.ShortTag() == "!!bool" && slices.Contains(f.OneOf, "on"): // YAML 1.1 has on and off as other words for true and false
		v.SetString(map[string]string{"true": "on", "false": "off"}[strings.ToLower(n.Value)])
	case isPlain(n), v.Type() == secretType, n.ShortTag() == "!!int" && f.Tag.Get("number") != "", f.Tag.Get("checked") != "",
		len(f.OneOf) > 0, f.Tag.Get("check") != "":
		v.SetString(f.Fold(n.Value))
		d.note(path, n.Value, v.String())
		d.warnOfExpansion(path, n, f)
	default:
		d.addAt(n.Line, path, got(n, false)+" is not a string: put it in quotes")
	}
}
