package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// mayBeEmpty are the flags for which an empty text means the same as none, and widens nothing that a person would mind: why
// something is done, and after which event a script goes on.
var mayBeEmpty = []string{"reason", "after"}

var errEmpty = errors.New("the value is empty: set one, or omit the flag")

// nonEmpty is the value of a flag that takes no empty text. It often comes of a variable that is not set, as in --pool "$POOL",
// and would mean all pools, for ever, or another cluster.
type nonEmpty struct{ pflag.Value }

// Set implements pflag.Value.
func (f nonEmpty) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errEmpty
	}
	return f.Value.Set(text)
}

// nonEmptyList is a filled that takes several texts with commas in between.
type nonEmptyList struct {
	pflag.Value
	pflag.SliceValue
}

// Set implements pflag.Value.
func (f nonEmptyList) Set(text string) error {
	if strings.TrimSpace(text) == "" {
		return errEmpty
	}
	if slices.ContainsFunc(strings.Split(text, ","), func(item string) bool { return strings.TrimSpace(item) == "" }) {
		return errors.New("the list has an empty item: remove the extra comma, or add a value")
	}
	return f.Value.Set(text)
}

// rejectEmpty has a flag take no empty text, if it takes texts.
func rejectEmpty(f *pflag.Flag) {
	if slices.Contains(mayBeEmpty, f.Name) {
		return
	}
	switch f.Value.Type() {
	case "string":
		if _, done := f.Value.(nonEmpty); !done {
			f.Value = nonEmpty{f.Value}
		}
	case "stringSlice":
		if list, ok := f.Value.(pflag.SliceValue); ok {
			if _, done := f.Value.(nonEmptyList); !done {
				f.Value = nonEmptyList{f.Value, list}
			}
		}
	}
}

// checkNonEmpty returns an error if an argument is empty: `pause "$POOL"` is not about everything.
func checkNonEmpty(args []string) error {
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.TrimSpace(arg) == "" }); i >= 0 {
		return fmt.Errorf("argument %d is empty: set a value, or omit it", i+1)
	}
	return nil
}
