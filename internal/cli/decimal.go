package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// decimal is an integer flag value in base 10, like the sizes of `scale`. pflag would read 010 as 8 and accept 0x5.
type decimal struct{ pflag.Value }

// Set implements pflag.Value.
func (d decimal) Set(text string) error {
	digits := strings.TrimLeft(text, "+-")
	if digits == "" || len(text)-len(digits) > 1 || strings.Trim(digits, "0123456789") != "" {
		return errors.New("must be an integer such as 5")
	}
	sign := text[:len(text)-len(digits)]
	if digits = strings.TrimLeft(digits, "0"); digits == "" {
		digits = "0"
	}
	return d.Value.Set(sign + digits)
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
