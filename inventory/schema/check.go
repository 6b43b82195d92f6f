package schema

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Violation is one field that cannot be as it is.
type Violation struct {
	Field string // its path, by the names of the declarations: backend.hosts[0]
	Value any    // nil if there is none to name
	Fix   string // goes on from the value: "must be …"
}

// Checker is a struct type with rules that no tag can say, because fields depend on each other.
type Checker interface {
	Violations() []Violation
}

// Check says what is wrong with a text, going on from it, or nothing. Of an entry of a map it gets "key=value".
type Check func(text string) (fix string)

// Checks has the Check of each name that a tag may have.
type Checks map[string]Check

// Violations returns all that is wrong with the struct that v points to and those within it. isGiven says whether somebody wrote the
// field of a path, so that a zero there does not stand for the default; nil if nobody can tell.
func (c Checks) Violations(v any, isGiven func(path string) bool) []Violation {
	w := walk{checks: c, isGiven: isGiven}
	w.object("", reflect.ValueOf(v).Elem())
	return w.found
}

// FieldViolations returns all that is wrong with the value of one field. Rules that involve the struct's other fields do not apply.
func (c Checks) FieldViolations(f *Field, v reflect.Value) []Violation {
	w := walk{checks: c}
	w.field(f.Name, f, v)
	return w.found
}

type walk struct {
	checks  Checks
	isGiven func(path string) bool
	found   []Violation
}

func (w *walk) add(path string, value any, fix string) {
	w.found = append(w.found, Violation{path, value, fix})
}

func (w *walk) object(path string, v reflect.Value) {
	fields := Of(v.Type())
	hasTooMany := false
	for i := range fields {
		f, value := &fields[i], v.FieldByIndex(fields[i].Index)
		w.field(join(path, f.Name), f, value)
		hasTooMany = hasTooMany || countEntries(value) > f.MaxEntries()
	}
	if hasTooMany { // a Checker may compare each entry with every other
		return
	}

	if c, ok := reflect.TypeAssert[Checker](v.Addr()); ok {
		for _, x := range c.Violations() {
			x.Field = join(path, x.Field)
			w.found = append(w.found, x)
		}
	}
}

func (w *walk) field(path string, f *Field, v reflect.Value) {
	// The entries of a list that is too long are not checked, so that the time and the size of the error stay bounded.
	if n := countEntries(v); n > f.MaxEntries() {
		w.add(path, fmt.Sprintf("%d entries", n), fmt.Sprintf("are too many: at most %d", f.MaxEntries()))
		return
	}

	switch v.Kind() {
	case reflect.Pointer:
		switch {
		case v.IsNil():
		case f.IsList():
			w.field(path, f, v.Elem())
		default:
			w.value(path, f, v.Elem(), true)
		}
	case reflect.Slice:
		seen := map[any]bool{}
		for i := range v.Len() {
			at, item := path+"["+strconv.Itoa(i)+"]", v.Index(i)
			w.value(at, f, item, true)
			if f.Tag.Get("twice") == "" && (item.Kind() != reflect.Struct || item.Comparable() && isText(item)) {
				if seen[item.Interface()] {
					w.add(at, shown(item), "is a duplicate: remove one")
				}
				seen[item.Interface()] = true
			}
		}
	case reflect.Map:
		check := w.checks[f.check]
		if check == nil {
			return
		}
		for _, key := range slices.Sorted(maps.Keys(v.Interface().(map[string]string))) {
			value := v.MapIndex(reflect.ValueOf(key)).String()
			if fix := check(key + "=" + value); fix != "" {
				w.add(path+"."+key, value, fix)
			}
		}
	default:
		isZeroMeant := w.isGiven != nil && v.IsZero() && v.Kind() != reflect.String && !isText(v) && w.isGiven(path)
		w.value(path, f, v, isZeroMeant)
	}
}

// countEntries returns the length of a list or map, also behind a pointer, and 0 for any other value.
func countEntries(v reflect.Value) int {
	if v = reflect.Indirect(v); v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len()
	}
	return 0
}

// value checks one value. isSet says that zero is meant as it is, and stands for no default.
func (w *walk) value(path string, f *Field, v reflect.Value, isSet bool) {
	if v.Kind() == reflect.Struct && !isText(v) {
		w.object(path, v)
		return
	}
	fix, hasDefault := w.checks.fix(f, v, isSet)
	if fix != "" && isSet && v.IsZero() && f.Default.IsValid() && !hasDefault {
		fix += ", or omitted for the default"
	}
	switch {
	case fix == "":
	case v.IsZero() && !isSet && v.Kind() != reflect.String:
		w.add(path, "", "is missing: it "+fix)
	default:
		w.add(path, shown(v), fix)
	}
}

// fix says what is wrong with one value. hasDefault says that it names the default.
func (c Checks) fix(f *Field, v reflect.Value, isSet bool) (fix string, hasDefault bool) {
	name := f.check
	switch {
	case v.IsZero() && (!isSet && f.IsOptional() || f.Tag.Get("zero") != ""):
	case len(f.OneOf) > 0:
		if !slices.Contains(f.OneOf, v.String()) {
			return "is unknown: use " + f.words(), false
		}
	case name != "":
		return f.withExample(c[name](fmt.Sprint(v.Interface()))), false
	case !f.inBounds(v):
		return f.want()
	}
	return "", false
}

// Text says what is wrong with a text that a value of the field could not be read from.
func (c Checks) Text(f *Field, text string) string {
	if check := c[f.check]; check != nil {
		if fix := check(text); fix != "" {
			return f.withExample(fix)
		}
	}
	return f.Want()
}

// IsOptional says that zero stands for a default or for none.
func (f *Field) IsOptional() bool { return f.isOptional }

func isOptional(f *Field) bool {
	if f.Tag.Get("required") != "" {
		return false
	}
	if f.min.IsValid() && f.min.CanInt() && f.min.IsZero() {
		return true
	}
	_, hasNone := f.Tag.Lookup("none")
	return hasNone || f.Default.IsValid() || !f.min.IsValid() && f.check == ""
}

func (f *Field) words() string {
	if len(f.OneOf) == 2 {
		return f.OneOf[0] + " or " + f.OneOf[1]
	}
	return "one of " + strings.Join(f.OneOf, ", ")
}

// inBounds says whether a value is within min and max; a number with a fraction is above min.
func (f *Field) inBounds(v reflect.Value) bool {
	if !f.min.IsValid() {
		return true
	}
	switch {
	case v.CanInt():
		return v.Int() >= f.min.Int() && v.Int() <= f.max.Int() && (!f.isDuration() || v.Int()%int64(f.step()) == 0)
	case v.CanUint():
		return v.Uint() >= f.min.Uint() && v.Uint() <= f.max.Uint()
	}
	return v.Float() > f.min.Float() && v.Float() <= f.max.Float()
}

// Range says between which bounds a value must be, or nothing if it has none: "1 to 65535".
func (f *Field) Range() string {
	switch {
	case !f.min.IsValid():
		return ""
	case f.min.CanFloat():
		return fmt.Sprintf("above %s and at most %s", Text(f.min), Text(f.max))
	case f.Tag.Get("zero") != "" && !f.isDuration():
		return fmt.Sprintf("%s to %s, or 0 for %s", Text(atLeastOne(f.min)), Text(f.max), f.Tag.Get("zero"))
	}
	return Text(f.min) + " to " + Text(f.max)
}

// Want is what an error says that a value must be, going on from the value.
func (f *Field) Want() string {
	want, _ := f.want()
	return want
}

// want is Want. hasDefault says that it names the default.
func (f *Field) want() (want string, hasDefault bool) {
	if w, ok := reflect.TypeAssert[interface{ Want() string }](reflect.Zero(f.Type)); ok {
		return w.Want(), false
	}
	want = "must be " + f.Range()
	switch {
	case !f.min.IsValid():
		return "is invalid", false
	case f.isDuration():
		unit := "milliseconds"
		if f.step() == time.Second {
			unit = "seconds"
		}
		return "must be whole " + unit + ", " + f.Range(), false
	case f.Tag.Get("zero") != "" && f.min.CanInt():
		return want, false
	case f.Default.IsValid():
		want += ", or omitted for " + Text(f.Default)
	case f.Tag.Get("none") != "":
		want += ", or omitted for " + f.Tag.Get("none")
	}
	return f.withExample(want), f.Default.IsValid()
}

// step is what a duration must be a multiple of.
func (f *Field) step() time.Duration {
	step, _ := time.ParseDuration(f.Tag.Get("step"))
	return cmp.Or(step, time.Millisecond)
}

func atLeastOne(v reflect.Value) reflect.Value {
	if v.IsZero() {
		return reflect.ValueOf(1).Convert(v.Type())
	}
	return v
}

// withExample adds an example to what a value must be.
func (f *Field) withExample(fix string) string {
	if like := f.Tag.Get("like"); like != "" && fix != "" {
		return fix + ", such as " + like
	}
	return fix
}

var durationType = reflect.TypeFor[time.Duration]()

func (f *Field) isDuration() bool {
	return f.Type.Kind() == reflect.Int64 && f.Type.Name() == "Duration"
}

// Text writes a value as people do in a file.
func Text(v reflect.Value) string {
	if v.Kind() == reflect.Int64 && v.Type().Name() == "Duration" {
		return Duration(v.Convert(durationType).Interface().(time.Duration))
	}
	if v.CanFloat() {
		return strconv.FormatFloat(v.Float(), 'f', -1, 64)
	}
	return fmt.Sprint(v.Interface())
}

// Duration writes 1h instead of 1h0m0s.
func Duration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// shown is the value of a violation.
func shown(v reflect.Value) any {
	if v.Kind() == reflect.Int64 && v.Type().Name() == "Duration" {
		return v.Convert(durationType).Interface()
	}
	if v.Kind() == reflect.String {
		return v.String()
	}
	if isText(v) {
		return fmt.Sprint(v.Interface())
	}
	return v.Interface()
}

// isText says that a struct is written as text, as an address is.
func isText(v reflect.Value) bool {
	_, ok := reflect.TypeAssert[interface{ MarshalText() ([]byte, error) }](v)
	return ok && v.Kind() == reflect.Struct
}

func join(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}
