package cli

import (
	"errors"
	"math/big"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// decimal is a flag value of one integer, or a list of them, in base 10 like the sizes of `scale`. pflag would read 010 as 8 and accept
// 0x5.
type decimal struct{ pflag.Value }

// Set implements pflag.Value.
func (d decimal) Set(text string) error {
	items, want := []string{text}, "must be an integer such as 5"
	if _, isList := d.Value.(pflag.SliceValue); isList {
		items, want = strings.Split(text, ","), "must be integers separated by commas, such as 10,50"
	}
	for i, item := range items {
		n, ok := new(big.Int).SetString(item, 10) // the flag checks the range
		if !ok {
			return errors.New(want)
		}
		items[i] = n.String()
	}
	if d.Value.Set(strings.Join(items, ",")) != nil {
		return strconv.ErrRange // pflag would say that it is no integer.
	}
	return nil
}

// parseStrictly makes the flags of a command tree parse integers as decimal and reject empty strings.
func parseStrictly(cmd *cobra.Command) {
	read := func(f *pflag.Flag) {
		if _, done := f.Value.(decimal); !done && strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int") {
			f.Value = decimal{f.Value}
		}
		rejectEmpty(f)
	}
	cmd.Flags().VisitAll(read)
	cmd.PersistentFlags().VisitAll(read)
	for _, sub := range cmd.Commands() {
		parseStrictly(sub)
	}
}
