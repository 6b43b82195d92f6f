package schema

import (
	"encoding"
	"reflect"
)

// Expander is a type of list entries for which one name can stand for several entries.
type Expander interface {
	encoding.TextUnmarshaler
	// Expand returns the entries that a name stands for, or nil for any other text.
	Expand(text string) []string
}

// AppendExpanded appends to a list the entries that a name stands for, and reports whether there are any.
func AppendExpanded(list reflect.Value, name string) bool {
	entry := reflect.New(list.Type().Elem())
	e, ok := reflect.TypeAssert[Expander](entry)
	if !ok {
		return false
	}
	texts := e.Expand(name)
	for _, text := range texts {
		if e.UnmarshalText([]byte(text)) == nil {
			list.Set(reflect.Append(list, entry.Elem()))
		}
	}
	return len(texts) > 0
}
