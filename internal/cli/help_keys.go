package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
)

// helpWithKey answers `doproxy help WORD` for a word that is no command or topic.
func helpWithKey(c *session.CLI, cmd *cobra.Command, word string) error {
	rows := config.FindKeyRows(word)
	if len(rows) == 0 {
		return noKey(cmd.Root(), word)
	}

	p := newHelpPage(c, cmd)
	for _, r := range rows {
		p.addKey(r)
	}
	p.add("", p.reflow("Run `doproxy help configuration` for how to change a key."))
	_, err := fmt.Fprint(cmd.OutOrStdout(), p.String())
	return err
}

func (p *helpPage) addKey(r config.KeyRow) {
	var text strings.Builder
	for _, cell := range []struct{ label, value string }{
		{"", r.Meaning}, {"Values: ", r.Values}, {"Default: ", r.Default}, {"A change: ", r.Change},
	} {
		if cell.value != "" {
			text.WriteString("  " + output.Wrap(cell.label+cell.value, p.width, "  ") + "\n")
		}
	}
	p.add(r.Key, text.String())
}

// looksLikeKey reports whether a word has characters that no command's name has.
func looksLikeKey(word string) bool { return strings.ContainsAny(word, "_.") }

// noKey returns the error for a word that has no help.
func noKey(root *cobra.Command, word string) error {
	if !looksLikeKey(word) {
		return unknownTopic(root, word)
	}

	var known []string
	for _, r := range config.KeyRows() {
		key := strings.ReplaceAll(r.Key, "[]", "")
		known = append(known, key, key[strings.LastIndex(key, ".")+1:])
	}
	known = slices.DeleteFunc(known, func(key string) bool { return !looksLikeKey(key) })
	err := fmt.Errorf("unknown key %q", word)
	if nearest := suggest.Nearest(word, known); nearest != "" {
		err = fmt.Errorf("%w: did you mean %s?", err, nearest)
	}
	return &Failure{Err: err, Exit: ExitUsage, Fix: []string{"see `doproxy help configuration`"}}
}
