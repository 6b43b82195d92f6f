package config

import (
	"bytes"
	"encoding"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// encode writes a struct as a YAML mapping that decode reads back to the same
// values. What a field comes to when it is left out is left out.
func encode(v any) ([]byte, error) {
	e := &encoder{}
	e.mapping(reflect.ValueOf(v), "", 0)
	return e.out.Bytes(), e.err
}

type encoder struct {
	out bytes.Buffer
	err error // the first
}

const indentation = "  "

// mapping writes the keys of a struct, the first one where the line stands.
func (e *encoder) mapping(v reflect.Value, path string, depth int) {
	first := true
	fields := schema.Of(v.Type())
	for i := range fields {
		f, value := &fields[i], v.FieldByIndex(fields[i].Index)
		if isOmitted(f, value) || f.Name == "max" && hasNoMax(v) {
			continue
		}
		if !first {
			e.out.WriteString(strings.Repeat(indentation, depth))
		}
		first = false
		e.out.WriteString(f.Name + ":")
		e.value(value, join(path, f.Name), depth)
	}
	if first {
		e.out.WriteString("{}\n")
	}
}

// value writes what stands behind a key or a dash, with the end of the line.
func (e *encoder) value(v reflect.Value, path string, depth int) {
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	switch {
	case isWritten(v):
		e.out.WriteString(" " + text(fmt.Sprint(v.Interface()), "") + "\n")
	case v.Kind() == reflect.Struct && !allOmitted(v):
		e.out.WriteString("\n" + strings.Repeat(indentation, depth+1))
		e.mapping(v, path, depth+1)
	case v.Kind() == reflect.Map && v.Len() > 0:
		e.out.WriteByte('\n')
		for _, key := range slices.Sorted(maps.Keys(v.Interface().(map[string]string))) {
			e.out.WriteString(strings.Repeat(indentation, depth+1) + text(key, "") + ":")
			e.value(v.MapIndex(reflect.ValueOf(key)), join(path, key), depth+1)
		}
	case v.Kind() == reflect.Slice && v.Len() > 0:
		e.out.WriteByte('\n')
		for i := range v.Len() {
			e.out.WriteString(strings.Repeat(indentation, depth+1) + "-")
			item, at := v.Index(i), index(path, i)
			if item.Kind() == reflect.Struct && !isWritten(item) {
				e.out.WriteByte(' ')
				e.mapping(item, at, depth+2)
			} else {
				e.value(item, at, depth+1)
			}
		}
	default:
		e.out.WriteString(" " + e.scalar(v, path, depth) + "\n")
	}
}

// isWritten says that a struct is written as text, such as an address.
func isWritten(v reflect.Value) bool {
	_, ok := reflect.TypeAssert[encoding.TextMarshaler](v)
	return ok && v.Kind() == reflect.Struct
}

func isOmitted(f *schema.Field, v reflect.Value) bool {
	if v.Kind() == reflect.Slice && v.Len() == 0 && strings.Contains(f.Tag.Get("json"), "omitempty") {
		return true
	}
	isMeant := isWritten(v) && f.Default.IsValid() // zero is no default then
	return v.IsZero() && !isMeant && (f.IsOptional() || v.Kind() == reflect.Pointer)
}

// hasNoMax reports whether a struct is a pool with members, whose max is unset or only the default.
func hasNoMax(v reflect.Value) bool {
	p, isPool := reflect.TypeAssert[PoolFile](v)
	return isPool && p.Members != nil && (p.Max == 0 || p.Max == DefaultMax)
}

func allOmitted(v reflect.Value) bool {
	fields := schema.Of(v.Type())
	return !slices.ContainsFunc(fields, func(f schema.Field) bool { return !isOmitted(&f, v.FieldByIndex(f.Index)) })
}

func (e *encoder) scalar(v reflect.Value, path string, depth int) string {
	switch {
	case isDuration(v.Type()):
		return api.FormatDuration(time.Duration(v.Int()))
	case v.Type() == moneyType:
		return strconv.FormatFloat(inventory.MicroDollars(v.Int()).Dollars(), 'f', -1, 64)
	case v.Kind() == reflect.Struct, v.Kind() == reflect.Map:
		return "{}"
	case v.Kind() == reflect.Slice:
		return "[]"
	case v.Kind() == reflect.String:
		if !utf8.ValidString(v.String()) && e.err == nil {
			e.err = fmt.Errorf("%s is not UTF-8 text and cannot be written as YAML", path)
		}
		return text(v.String(), strings.Repeat(indentation, depth+1))
	case v.Kind() == reflect.Bool:
		return strconv.FormatBool(v.Bool())
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10)
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10)
	case v.Kind() == reflect.Float64:
		return strconv.FormatFloat(v.Float(), 'f', -1, 64)
	}
	panic("config: no encoder for " + v.Type().String())
}

var (
	plainText = lazyregexp.New(`^[A-Za-z/][A-Za-z0-9_./-]*$`)
	reserved  = []string{"null", "true", "false", "yes", "no", "on", "off", "y", "n"}
)

// text writes a string: as it is where YAML takes it for no other type, as a
// block if it has lines that need no escape, and else in quotes.
func text(s, indent string) string {
	switch {
	case plainText.MatchString(s) && !slices.Contains(reserved, strings.ToLower(s)):
		return s
	case isBlock(s):
		head := "|"
		if !strings.HasSuffix(s, "\n") {
			head = "|-"
		}
		var b strings.Builder
		b.WriteString(head)
		for line := range strings.SplitSeq(strings.TrimSuffix(s, "\n"), "\n") {
			b.WriteByte('\n')
			if line != "" {
				b.WriteString(indent + line)
			}
		}
		return b.String()
	}
	return strconv.Quote(s) // whose escapes YAML has too (1.2, 5.7)
}

// isBlock is cautious: what it refuses is quoted.
func isBlock(s string) bool {
	body := strings.TrimSuffix(s, "\n")
	if !strings.Contains(s, "\n") || body == "" {
		return false
	}
	for i, line := range strings.Split(body, "\n") {
		blank := strings.TrimSpace(line) == ""
		if blank && line != "" || i == 0 && (blank || line[0] == ' ' || line[0] == '\t') || line != strings.TrimRight(line, " \t") {
			return false
		}
	}
	return !strings.HasSuffix(body, "\n") && !strings.ContainsFunc(s, func(r rune) bool { return r != '\n' && r != '\t' && !seen(r) })
}

// seen says that a character stands for itself in YAML, for people too.
func seen(r rune) bool { return r >= ' ' && strconv.IsPrint(r) }
