package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// Check is the result of `doproxy agent --check` for a configuration that parses.
type Check struct {
	File string `json:"file"`
	// Errors prevent the agent from working.
	Errors   []string `json:"errors"`
	Warnings []string `json:"warnings"`
	// NotChecked lists the checks that were skipped for lack of a network or an agent.
	NotChecked []string `json:"not_checked"`
}

// Errorf adds an error.
func (c *Check) Errorf(format string, args ...any) {
	c.Errors = append(c.Errors, fmt.Sprintf(format, args...))
}

// Warnf adds a warning.
func (c *Check) Warnf(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}

// Uncheckedf adds a skipped check and the reason.
func (c *Check) Uncheckedf(format string, args ...any) {
	c.NotChecked = append(c.NotChecked, fmt.Sprintf(format, args...))
}

// ShowCheck prints c in the format of -o. It returns an error if c has errors.
func ShowCheck(cmd *cobra.Command, c Check) error {
	verdict, outcome := "is valid", error(nil)
	if len(c.Errors) > 0 {
		verdict, outcome = "is invalid", Exit(ExitUsage)
	}
	if session.FlagsOf(cmd).Output == "json" {
		for _, list := range []*[]string{&c.Errors, &c.Warnings, &c.NotChecked} {
			*list = append([]string{}, *list...) // encode as [], not null
		}
		return errors.Join(output.WriteJSON(cmd.OutOrStdout(), c), outcome)
	}
	write := func(kind string, texts []string) {
		for _, text := range texts {
			fmt.Fprintln(cmd.ErrOrStderr(), kind, text)
		}
	}
	write("error:", c.Errors)
	write("warning:", c.Warnings)
	write("not checked:", c.NotChecked)
	_, err := fmt.Fprintln(cmd.OutOrStdout(), c.File, verdict)
	return errors.Join(err, outcome)
}
