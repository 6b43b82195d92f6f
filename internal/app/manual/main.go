// Command manual generates files for the Debian package. `go run ./internal/app/manual MANUAL COMPLETIONS` writes the man pages to
// the first directory and the shell completion scripts to the second. $SOURCE_DATE_EPOCH sets the date of the pages.
package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra/doc"

	"github.com/doproxy/doproxy/internal/app"
	"github.com/doproxy/doproxy/internal/cli"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: manual MANUAL COMPLETIONS")
		os.Exit(cli.ExitUsage)
	}
	if err := generate(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
}

func generate(manual, completions string) error {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		var script bytes.Buffer
		root := app.Command("")
		root.SetOut(&script)
		if code := cli.Execute(context.Background(), root, []string{"completion", shell}); code != cli.ExitOK {
			return fmt.Errorf("generating the %s completion failed with exit code %d", shell, code)
		}
		if err := os.WriteFile(filepath.Join(completions, shell), script.Bytes(), 0o600); err != nil {
			return err
		}
	}
	root := app.Command("")
	root.DisableAutoGenTag = true
	root.Long = root.Short + "."
	for _, topic := range root.Commands() {
		if topic.IsAdditionalHelpTopicCommand() { // cobra writes no page for a topic, so it becomes a section of doproxy(1)
			root.Long += "\n\n### " + topic.Short + "\n\n" + topic.Long
		}
	}
	return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "doproxy", Manual: "doproxy"}, manual)
}
