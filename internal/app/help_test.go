package app

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
)

func helpOutput(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := Command("")
	root.SetOut(&out)
	root.SetErr(&out)
	if code := cli.Execute(t.Context(), root, args); code != cli.ExitOK {
		t.Fatalf("doproxy %v: exit code %d: %s", args, code, &out)
	}
	return out.String()
}

// TestHelpHasStandardTerms checks that a search of the top-level help finds the common tasks.
func TestHelpHasStandardTerms(t *testing.T) {
	help := helpOutput(t, "--help")
	for _, term := range []string{
		"sticky session", "wildcard", "rollback", "TLS certificate", "high availability", "troubleshooting", "web UI",
		"disaster recovery", "CI/CD", "audit log", "mTLS", "RBAC", "rolling update", "worker", "manual",
	} {
		if !strings.Contains(help, term) {
			t.Errorf("--help does not mention %q", term)
		}
	}
}

func TestAliases(t *testing.T) {
	for alias, name := range map[string]string{"rollout rollback": "rollout undo", "certs ca": "certs authority"} {
		if cmd, _, err := Command("").Find(strings.Fields(alias)); err != nil || cmd.CommandPath() != "doproxy "+name {
			t.Errorf("%s runs %s (%v), want %s", alias, cmd.CommandPath(), err, name)
		}
	}
}

// TestHelpTopicExamples checks that the commands in each help topic exist and that its YAML is valid.
func TestHelpTopicExamples(t *testing.T) {
	yamlBlock := regexp.MustCompile(`(?m)(?:^ {4,}(?:- )?\w+:.*\n)+`)
	files := 0
	for _, topic := range Command("").Commands() {
		if !topic.IsAdditionalHelpTopicCommand() {
			continue
		}
		text := helpOutput(t, "help", topic.Name())
		if checkMatches(t, topic.Name(), typedCommand, text) == 0 {
			t.Errorf("%s has no example command", topic.Name())
		}
		for _, block := range yamlBlock.FindAllString(text, -1) {
			files++
			if _, err := config.ParseProto(topic.Name()+".yml", []byte(block)); err != nil {
				t.Error(err)
			}
		}
	}
	if files == 0 {
		t.Error("no topic has a YAML example")
	}
}

// TestHelpTopicsRejectArguments checks that a script that mistakes a topic for a command fails.
func TestHelpTopicsRejectArguments(t *testing.T) {
	var out strings.Builder
	root := Command("")
	root.SetOut(&out)
	root.SetErr(&out)
	if code := cli.Execute(t.Context(), root, []string{"deployments", "rollback", "web"}); code != cli.ExitUsage {
		t.Errorf("exit code %d, want %d: %s", code, cli.ExitUsage, &out)
	}
}

// TestHelpFitsTerminal checks the help of every command at 80 columns, which a pipe gets too.
func TestHelpFitsTerminal(t *testing.T) {
	tooWide := regexp.MustCompile(`.{81,}`)
	for _, cmd := range commandTree(Command("")) {
		if cmd.Hidden {
			continue
		}
		words := strings.Fields(cmd.CommandPath())[1:]
		help := helpOutput(t, append(words, "--help")...)
		for _, line := range tooWide.FindAllString(help, -1) {
			t.Errorf("%s: got %d columns, want at most 80: %s", cmd.CommandPath(), len(line), line)
		}
		if strings.Contains(help, "[])") {
			t.Errorf("%s: got an empty list as a default, want none:\n%s", cmd.CommandPath(), help)
		}
		if strings.Contains(help, "[=true|false]") {
			t.Errorf("%s: got values after a boolean flag, want only its name:\n%s", cmd.CommandPath(), help)
		}
		if strings.Contains(help, "--no-progress  ") {
			t.Errorf("%s: got the global flags, want only its own:\n%s", cmd.CommandPath(), help)
		}
	}
	for _, line := range tooWide.FindAllString(helpOutput(t, "help", "--all"), -1) {
		t.Errorf("help --all: got %d columns, want at most 80: %s", len(line), line)
	}
}

func TestHelpDescribesTheProgram(t *testing.T) {
	for args, want := range map[string]string{
		"help tls":         "doproxy https add origin.pem",
		"help deployments": "doproxy deploy web",
		"apply --help":     "Routing changes (hosts, paths, routes, redirects, maintenance) reach all load balancers together",
		"logs --help":      "--tail",
		"scale --help":     "Run `doproxy help --all` for the global flags",
		"help --all":       "--json same as -o json",
		"help scale --all": "--context NAME",
		"--help":           "restart (rollout restart)",
	} {
		if got := strings.Join(strings.Fields(helpOutput(t, strings.Fields(args)...)), " "); !strings.Contains(got, want) {
			t.Errorf("doproxy %s: got %q, want %q", args, got, want)
		}
	}
}

// TestFileInBothForms checks that every command that reads a FILE gets it from its argument and from -f.
func TestFileInBothForms(t *testing.T) {
	found := 0
	for _, cmd := range visibleCommands(Command("")) {
		if arguments, _ := session.Placeholders(cmd.Use); !slices.Equal(arguments, []string{"FILE"}) {
			continue
		}
		found++
		for rest, want := range map[string]string{"a": "", "-f a": "", "a -f b": "both name the file", "-f a -f b": "already set to a"} {
			args := strings.Fields(cmd.CommandPath() + " " + rest)[1:]
			if got := usageError(t, args, false); (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%v: got %q, want %q", args, got, want)
			}
		}
	}
	if found < 4 {
		t.Errorf("got %d commands with a FILE, want at least apply, restore, launch and setup", found)
	}
}
