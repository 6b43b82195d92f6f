package app

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/doproxy/doproxy/internal/cli"
)

var update = flag.Bool("update", false, "regenerate the command reference")

const referencePage = "../../docs/commands.md"

// TestCommandReference fails when docs/commands.md differs from the command tree.
func TestCommandReference(t *testing.T) {
	want := commandReference(Command(""))
	if *update {
		if err := os.WriteFile(referencePage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Error("docs/commands.md is stale: run `make generate`")
	}
}

func commandReference(root *cobra.Command) string {
	var contents, body strings.Builder
	section := func(title string) {
		fmt.Fprintf(&contents, "- %s\n", headingLink(title))
		fmt.Fprintf(&body, "\n## %s\n", title)
	}
	for _, group := range append(root.Groups(), &cobra.Group{Title: "Other commands"}) {
		section(strings.TrimSuffix(group.Title, ":"))
		for _, top := range root.Commands() {
			if top.GroupID != group.ID || !top.IsAvailableCommand() {
				continue
			}
			fmt.Fprintf(&contents, "  - %s: %s\n", headingLink(top.Name()), top.Short)
			body.WriteString("\n### " + describeCommand(top))
			for _, sub := range visibleCommands(top) {
				body.WriteString("\n#### " + describeCommand(sub))
			}
		}
	}
	section("Global flags")
	body.WriteString(flagTable(root.PersistentFlags()))
	section("Shortcuts")
	body.WriteString("\nEvery `list` can be written `ls`.\n\n| Shortcut | Command |\n| --- | --- |\n")
	for _, s := range cli.Shortcuts {
		fmt.Fprintf(&body, "| `%s` | `%s` |\n", s.Released, s.Current)
	}
	section("Earlier spellings")
	body.WriteString("\nThese keep working, with the same flags and output.\n\n| Earlier | Current |\n| --- | --- |\n")
	for _, s := range cli.Spellings {
		parent := s.Released[:strings.LastIndex(s.Released, " ")+1]
		fmt.Fprintf(&body, "| `%s` | `%s` |\n", strings.ReplaceAll(s.Released, "|", "`, `"+parent), s.Current)
	}
	body.WriteString("| `launch --undo --name NAME` | `cluster delete NAME` |\n| `--watch`, `-w` | `--follow`, `-f` |\n")
	return "# Command reference\n\n<!-- Generated from the command tree by `make generate`. Do not edit. -->\n\n" +
		"This page has the help of every command. [Using the CLI](cli.md) explains connections, output and scripting.\n\n" +
		"**Contents**\n\n" + contents.String() + body.String()
}

func headingLink(title string) string {
	anchor := strings.NewReplacer(" ", "-", "(", "", ")", "", ",", "").Replace(strings.ToLower(title))
	return "[" + title + "](#" + anchor + ")"
}

var (
	indentedLines = regexp.MustCompile(`(?m)(?:^  .*\n)+`)
	// markup matches what Markdown would interpret, and the code in which it would not.
	markup = regexp.MustCompile("(?m)^  .*|`[^`]*`|[*<]")
)

func escapeMarkup(text string) string {
	return markup.ReplaceAllStringFunc(text, func(match string) string {
		if len(match) == 1 {
			return `\` + match
		}
		return match
	})
}

func describeCommand(cmd *cobra.Command) string {
	text := strings.TrimPrefix(cmd.CommandPath(), "doproxy ") + "\n\n"
	if cmd.Use != cmd.Name() {
		text += "`" + cmd.Parent().CommandPath() + " " + cmd.Use + "`\n\n"
	}
	text += indentedLines.ReplaceAllString(escapeMarkup(cmp.Or(cmd.Long, cmd.Short+"."))+"\n", "```text\n$0```\n")
	if cmd.Example != "" {
		text += "\n```sh" + strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n") + "\n```\n"
	}
	return text + flagTable(cmd.LocalFlags())
}

func flagTable(flags *pflag.FlagSet) string {
	if !flags.HasAvailableFlags() {
		return ""
	}
	table := "\n| Flag | Meaning |\n| --- | --- |\n"
	for line := range strings.Lines(strings.ReplaceAll(flags.FlagUsages(), "[=true|false]", "")) {
		name, usage, _ := strings.Cut(strings.TrimSpace(strings.ReplaceAll(line, "|", `\|`)), "  ")
		table += "| `" + name + "` | " + escapeMarkup(strings.TrimSpace(usage)) + " |\n"
	}
	return table
}
