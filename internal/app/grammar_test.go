package app

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/session"
)

var (
	// synonyms maps the verbs that no command may have to the regular one.
	synonyms = map[string]string{
		"ls": "list", "print": "list", "get": "show", "describe": "show", "inspect": "show", "info": "show",
		"remove": "delete", "rm": "delete", "forget": "delete", "unset": "delete", "clear": "delete", "destroy": "delete",
		"watch": "follow", "tail": "follow", "undo": "rollback",
	}
	// mayEndInS are the names that are not the plural of a resource.
	mayEndInS = []string{"access", "events", "https", "logs", "status"}
	// withoutPlural are the groups whose name is not what they list. `cluster tokens` would look like a listing, but create a token.
	withoutPlural = []string{"doproxy access", "doproxy https", "doproxy store", "doproxy backup", "doproxy cluster token"}
)

// visibleCommands returns the commands below cmd that the help shows.
func visibleCommands(cmd *cobra.Command) (all []*cobra.Command) {
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(append(all, sub), visibleCommands(sub)...)
		}
	}
	return all
}

func resolves(cmd *cobra.Command, words ...string) bool {
	_, rest, err := cmd.Find(words)
	return err == nil && len(rest) == 0
}

// irregularities returns how a command departs from the grammar in docs/cli.md.
func irregularities(cmd *cobra.Command) (found []string) {
	rule := func(isBroken bool, format string, args ...any) {
		if isBroken {
			found = append(found, fmt.Sprintf(format, args...))
		}
	}
	name, flags := cmd.Name(), cmd.Flags()
	rule(synonyms[name] != "", "call it %s", synonyms[name])
	rule(strings.HasSuffix(name, "s") && !slices.Contains(mayEndInS, name), "use a singular noun with the verb list")
	rule(!cmd.Parent().HasParent() && slices.Contains([]string{"list", "show", "create", "delete"}, name), "put it below a noun")
	rule(resolves(cmd, "list") && !resolves(cmd.Parent(), name+"s", "list") && !slices.Contains(withoutPlural, cmd.CommandPath()),
		"add the plural as an alias")
	rule(strings.Contains(cmd.Long, "Without a subcommand, list") && !resolves(cmd, "list"), "add the verb list")
	for _, flag := range []string{"watch", "tail", "undo", "remove", "delete", "clear", "list"} {
		f := flags.Lookup(flag)
		rule(f != nil && f.Name == flag && !f.Hidden, "replace --%s with --follow or a verb", flag)
	}
	follow := flags.Lookup("follow")
	rule(follow != nil && follow.Shorthand != "f", "--follow needs -f")

	arguments, _ := session.Placeholders(cmd.Use)
	pool := flags.Lookup("pool")
	rule(slices.Index(arguments, "POOL") > 0, "make POOL the first argument")
	rule(slices.Contains(arguments, "POOL") && pool == nil && !strings.Contains(cmd.Use, "NAME..."), "accept --pool too")
	rule(pool != nil && pool.Value.Type() == "string" && len(arguments) == 0, "accept the argument [POOL] too")
	return found
}

func TestGrammar(t *testing.T) {
	for _, cmd := range visibleCommands(Command("")) {
		for _, problem := range irregularities(cmd) {
			t.Errorf("%s: %s", cmd.CommandPath(), problem)
		}
	}
}

func TestGrammarRejects(t *testing.T) {
	for _, c := range []struct{ use, flag, sub string }{
		{use: "remove NAME"}, {use: "volumes"}, {use: "delete NAME"}, {use: "volume", sub: "list"}, {use: "mount POOL"},
		{use: "mount NAME POOL", flag: "pool"}, {use: "mount", flag: "pool"}, {use: "mount", flag: "watch"}, {use: "mount", flag: "follow"},
	} {
		cmd := &cobra.Command{Use: c.use}
		cmd.Flags().String(c.flag, "", "")
		cmd.AddCommand(&cobra.Command{Use: c.sub})
		(&cobra.Command{Use: "doproxy"}).AddCommand(cmd)
		if got := irregularities(cmd); len(got) != 1 {
			t.Errorf("%+v: got %q, want one problem", c, got)
		}
	}
}

// TestNamesAreUnique keeps a new command or alias from taking over a released spelling: cobra would silently run the first match.
func TestNamesAreUnique(t *testing.T) {
	for _, parent := range commandTree(Command("")) {
		seen := map[string]bool{}
		for _, cmd := range parent.Commands() {
			for _, name := range append([]string{cmd.Name()}, cmd.Aliases...) {
				if seen[name] {
					t.Errorf("%s %s names two commands", parent.CommandPath(), name)
				}
				seen[name] = true
			}
		}
	}
}

// TestSpellings checks that each released spelling leads to a visible command with nothing that a mirror would lose, and that the
// help teaches only the current one.
func TestSpellings(t *testing.T) {
	root := Command("")
	visible := visibleCommands(root)
	for _, s := range cli.Spellings {
		path, _, _ := strings.Cut(s.Current, " --")
		i := slices.IndexFunc(visible, func(cmd *cobra.Command) bool { return cmd.CommandPath() == "doproxy "+path })
		if i < 0 {
			t.Fatalf("%s: the help has no command %s", s.Released, path)
		}
		for _, cmd := range commandTree(visible[i]) {
			if cmd.PreRunE != nil || cmd.PersistentPreRunE != nil || cmd.HasPersistentFlags() {
				t.Errorf("%s would lack a hook or flag of %s", s.Released, cmd.CommandPath())
			}
		}
		name, _, _ := strings.Cut(s.Released, "|")
		released := regexp.MustCompile(`doproxy\s+` + name + `\b`)
		for _, cmd := range commandTree(root) {
			if released.MatchString(cmd.Long + "\n" + cmd.Example) {
				t.Errorf("%s --help: replace %s with %s", cmd.CommandPath(), name, s.Current)
			}
		}
	}
}

func TestOverview(t *testing.T) {
	help, all := helpOutput(t, "--help"), helpOutput(t, "help", "--all")
	if !regexp.MustCompile(`Common commands:\n(  .+\n){11}\n`).MatchString(help) || strings.Count(help, "\n") > 45 {
		t.Errorf("want eleven common commands, and at most 45 lines:\n%s", help)
	}
	if wide := regexp.MustCompile(`.{81,}`).FindString(help); wide != "" {
		t.Errorf("wider than 80 columns: %s", wide)
	}
	for _, cmd := range Command("").Commands() {
		want := !cmd.Hidden || slices.ContainsFunc(cli.Shortcuts, func(s cli.Spelling) bool { return s.Released == cmd.Name() })
		if got := regexp.MustCompile(`  ` + cmd.Name() + `\s`).MatchString(help); got != want {
			t.Errorf("--help names %s: got %t, want %t", cmd.Name(), got, want)
		}
		if !cmd.Hidden && !strings.Contains(strings.Join(strings.Fields(all), " "), cmd.Short) {
			t.Errorf("help --all does not describe %s", cmd.Name())
		}
	}
}
