package app

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	codeBlock = regexp.MustCompile("(?s)\n *```[a-z]*\n(.*?)\n *```")
	// quotedCommand and typedCommand are how pages write a command: within a sentence, and on a line of a code block.
	quotedCommand = regexp.MustCompile("`(?:bin/)?doproxy ([^`]+)`")
	typedCommand  = regexp.MustCompile(`(?m)^[ \t]*(?:[\w-]*[$#] )?(?:bin/)?doproxy ([a-z-].*)$`)
	// commandEnd is where the shell's own words begin.
	commandEnd = regexp.MustCompile(`\s(?:[|;&<>#]|[0-9]>).*|;.*`)
)

// TestDocumentedCommands fails on a page or a file of deploy/ that names a command, or a flag of one, which doproxy does not have.
func TestDocumentedCommands(t *testing.T) {
	pages := []string{"../../README.md", "../../deploy/cloud-init.yml", "../../deploy/doproxy.yml"}
	docs, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range append(pages, docs...) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		commands := quotedCommand.FindAllStringSubmatch(string(text), -1)
		for _, block := range codeBlock.FindAllString(string(text), -1) {
			commands = append(commands, typedCommand.FindAllStringSubmatch(block, -1)...)
		}
		if filepath.Ext(page) != ".md" {
			commands = append(commands, typedCommand.FindAllStringSubmatch(string(text), -1)...)
		}
		for _, m := range commands {
			found++
			if problem := problemOf(strings.Fields(commandEnd.ReplaceAllString(m[1], ""))); problem != "" {
				t.Errorf("%s: doproxy %s: %s", page, m[1], problem)
			}
		}
	}
	if found < 100 {
		t.Errorf("the pages have %d commands", found)
	}
}

// problemOf says what doproxy does not know of the words of a command; arguments are not looked at.
func problemOf(words []string) string {
	if words[0] == "COMMAND" {
		return ""
	}
	root := Command("")
	root.InitDefaultHelpCmd()
	cmd, rest, err := root.Find(words)
	if err != nil {
		return err.Error()
	}
	if cmd.HasSubCommands() && len(rest) > 0 && cmd.ValidateArgs(rest[:1]) != nil && !strings.HasPrefix(rest[0], "-") {
		return "unknown command " + rest[0]
	}
	cmd.InitDefaultHelpFlag()
	if err := cmd.ParseFlags(rest); err != nil && strings.Contains(err.Error(), "unknown") {
		return err.Error()
	}
	return ""
}
