package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

const (
	pipedHelpWidth = 80
	maxHelpWidth   = 100 // longer lines are hard to read
)

// helpPage collects the sections of a command's help.
type helpPage struct {
	width    int
	sections []string
}

// newHelpPage returns an empty page that wraps to a command's output.
func newHelpPage(c *session.CLI, cmd *cobra.Command) *helpPage {
	p := &helpPage{width: pipedHelpWidth}
	if width, _, ok := c.Options.Terminal(cmd.OutOrStdout()); ok {
		p.width = min(width, maxHelpWidth)
	}
	return p
}

func (p *helpPage) String() string { return strings.Join(p.sections, "\n\n") + "\n" }

// helpText returns the help of a command, wrapped to its output. The global flags are listed only with all.
func helpText(c *session.CLI, cmd *cobra.Command, all bool) string {
	p := newHelpPage(c, cmd)
	p.add("", p.reflow(cmp.Or(cmd.Long, cmd.Short)))
	if !cmd.IsAdditionalHelpTopicCommand() {
		p.addUsage(cmd)
		p.addCommands(cmd)
		p.addFlags(cmd, all)
	}
	return p.String()
}

// add appends a section, unless its text is empty.
func (p *helpPage) add(title, text string) {
	if text = strings.TrimRight(text, "\n"); text != "" {
		p.sections = append(p.sections, strings.TrimPrefix(title+"\n"+text, "\n"))
	}
}

func (p *helpPage) addUsage(cmd *cobra.Command) {
	var usage, examples strings.Builder
	if cmd.Runnable() {
		usage.WriteString(p.wrapCommand("  " + cmd.UseLine()))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&usage, "  %s COMMAND\n", cmd.CommandPath())
	}
	for line := range strings.Lines(cmd.Example) {
		examples.WriteString(p.wrapCommand(strings.TrimSuffix(line, "\n")))
	}

	p.add("Usage:", usage.String())
	if len(cmd.Aliases) > 0 {
		p.add("", "Aliases: "+strings.Join(cmd.Aliases, ", "))
	}
	p.add("Examples:", examples.String())
}

// addCommands lists the subcommands by group, and then the topics.
func (p *helpPage) addCommands(cmd *cobra.Command) {
	list := func(title string, belongs func(*cobra.Command) bool) {
		var lines strings.Builder
		for _, sub := range cmd.Commands() {
			if belongs(sub) {
				name := fmt.Sprintf("  %-*s ", sub.NamePadding(), sub.Name())
				lines.WriteString(name + output.Wrap(sub.Short, p.width, strings.Repeat(" ", len(name))) + "\n")
			}
		}
		p.add(title, lines.String())
	}

	ungrouped := &cobra.Group{Title: output.If(len(cmd.Groups()) > 0, "Other:", "Commands:")}
	for _, group := range append(cmd.Groups(), ungrouped) {
		list(group.Title, func(sub *cobra.Command) bool { return sub.IsAvailableCommand() && sub.GroupID == group.ID })
	}
	list("Help topics:", (*cobra.Command).IsAdditionalHelpTopicCommand)
}

func (p *helpPage) addFlags(cmd *cobra.Command, all bool) {
	p.add("Flags:", p.flagsText(cmd.LocalFlags()))
	if all {
		p.add("Global flags:", p.flagsText(cmd.InheritedFlags()))
		return
	}
	p.add("", p.reflow("Run `doproxy help --all` for the global flags, such as --context and --json."))
}

// emptyDefault matches what pflag prints for an empty map, or for an empty list that parseStrictly has wrapped.
var emptyDefault = regexp.MustCompile(`\s+\(default\s+\[\]\)`)

func (p *helpPage) flagsText(flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	shown.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		clone := *f
		if f.Value.Type() == "bool" {
			clone.Value = plainBool{f.Value}
		}
		shown.AddFlag(&clone)
	})
	return emptyDefault.ReplaceAllString(shown.FlagUsagesWrapped(p.width), "")
}

// plainBool hides a value's IsBoolFlag method, for which pflag would print "[=true|false]" after the flag's name.
type plainBool struct{ pflag.Value }

// proseLines matches a run of lines that are not indented.
var proseLines = regexp.MustCompile(`(?m)^\S.*(?:\n\S.*)*`)

// reflow wraps the paragraphs of text. Indented lines stay as they are.
func (p *helpPage) reflow(text string) string {
	return proseLines.ReplaceAllStringFunc(text, func(paragraph string) string {
		return output.Wrap(strings.ReplaceAll(paragraph, "\n", " "), p.width, "")
	})
}

// shellWord matches a word of a command line with any quoted parts, or a comment.
var shellWord = regexp.MustCompile(`#.*|(?:[^\s'"]|'[^']*'|"[^"]*")+`)

// wrapCommand breaks an indented command line with backslashes, so that it can still be pasted into a shell.
func (p *helpPage) wrapCommand(command string) string {
	if len(command) <= p.width {
		return command + "\n"
	}
	const continuation = " \\"
	var lines []string
	line := " "
	for i, word := range shellWord.FindAllString(command, -1) {
		if i > 0 && len(line+" "+word+continuation) > p.width {
			lines = append(lines, line)
			line = "     "
		}
		line += " " + word
	}
	return strings.Join(append(lines, line), continuation+"\n") + "\n"
}
