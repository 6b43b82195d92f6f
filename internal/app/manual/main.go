//go:build manual

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra/doc"

	"github.com/doproxy/doproxy/internal/cli"
)

// init makes a generator of the program, which the package is built with: `go run -tags manual ./cmd/doproxy MANUAL COMPLETIONS`
// writes the manual page of each command into the one folder, and a script for each shell into the other. $SOURCE_DATE_EPOCH is
// the date of the pages.
func init() {
	if err := generate(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "manual:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func generate(manual, completions string) error {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		var script bytes.Buffer
		root := command()
		root.SetOut(&script)
		if code := cli.Execute(context.Background(), root, []string{"completion", shell}); code != cli.ExitOK {
			return fmt.Errorf("generating the %s completion failed with exit code %d", shell, code)
		}
		if err := os.WriteFile(filepath.Join(completions, shell), script.Bytes(), 0o600); err != nil {
			return err
		}
	}
	root := command()
	root.DisableAutoGenTag = true
	root.Long = root.Short + "."
	for _, topic := range root.Commands() {
		if topic.IsAdditionalHelpTopicCommand() { // cobra writes no page for a topic, so it becomes a section of doproxy(1)
			root.Long += "\n\n### " + topic.Short + "\n\n" + topic.Long
		}
	}
	return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "doproxy", Manual: "doproxy"}, manual)
}
