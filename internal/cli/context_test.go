package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/doproxy/doproxy/client"
)

func TestContexts(t *testing.T) {
	b := newBench(t)
	token := b.write("token", "doproxy_ci_1")
	config := filepath.Join(filepath.Dir(b.sock), "new", "doproxy", "config.yml")
	b.env = map[string]string{"XDG_CONFIG_HOME": filepath.Dir(filepath.Dir(config))}
	b.want(0, "*  local  unix:///run/doproxy/doproxy.sock  -\n", "", "context")
	b.want(0, "Added context prod. To use it: `doproxy context use prod`, or --context prod.\n", "",
		"context", "add", "prod", "--server", "lb1:7475,lb2:7475", "--tls", "--token-file", token)
	info, err := os.Stat(config)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("the file: %v, %v; want mode 0600", info, err)
	}
	b.want(ExitRefused, "", "doproxy: context add: context prod already exists\n  fix: choose another name, or add --replace\n",
		"context", "add", "prod", "--server", "lb1:7475")
	b.want(0, "Added context test and switched to it.\n", "", "context", "add", "test", "--server", "unix://"+b.sock, "--use")
	b.want(0, "global\n    daemon\n", "", "generate")
	if got := words(b.run("context", "list").out); got != words("prod lb1:7475,lb2:7475 "+token+" * test unix://"+b.sock+" - local "+client.DefaultServer+" -") {
		t.Errorf("context list gave %s", got)
	}
	b.want(ExitUsage, "", "doproxy: there is no context \"prd\": did you mean prod?\n  fix: see `doproxy context list`\n", "context", "use", "prd")
	b.want(ExitUsage, "", "doproxy: DOPROXY_CONTEXT: there is no context \"prd\": did you mean prod?\n  fix: see `doproxy context list`\n", b.with("DOPROXY_CONTEXT", "prd", "status")...)
	delete(b.env, "DOPROXY_CONTEXT")
	b.want(0, "Switched to prod (lb1:7475,lb2:7475).\n", "", "context", "use", "prod")
	if got := words(b.run("context", "show").out); got != words("context prod servers lb1:7475,lb2:7475 servers of context prod token "+token+" token_file of context prod") {
		t.Errorf("context show gave %s", got)
	}
	b.want(0, "Removed context prod. Switched to this machine's agent.\n", "", "context", "remove", "prod")
	b.want(0, "Removed context test.\n", "", "context", "remove", "test")
	if _, err := os.Stat(token); err != nil {
		t.Errorf("a file that a context named: %v", err)
	}
}

// words is a text without its columns.
func words(text string) string { return strings.Join(strings.Fields(text), " ") }

// with sets a variable for the commands that follow.
func (b *bench) with(name, value string, args ...string) []string {
	b.env[name] = value
	return args
}

// A context that a variable overrides would seem to have no effect.
func TestContextUseSaysWhatCountsBeforeIt(t *testing.T) {
	b := newBench(t)
	b.env = map[string]string{"DOPROXY_CLI_CONFIG": b.write("c.yml", "contexts: {prod: {servers: ['lb1:7475']}}"), "DOPROXY_SERVER": "lb2:7475"}
	b.want(0, "Switched to prod (lb1:7475).\n", "doproxy: warning: DOPROXY_SERVER is set and overrides the current "+
		"context: run `unset DOPROXY_SERVER`, or pass --context\n", "context", "use", "prod")
}

func TestContextIsNotMixedWithOtherServers(t *testing.T) {
	b := newBench(t)
	b.env = map[string]string{"DOPROXY_CLI_CONFIG": b.write("c.yml", "contexts: {prod: {servers: ['lb1:7475'], token_file: token}}")}
	b.want(ExitUsage, "", "doproxy: lb9:7475 is not a server of context prod (lb1:7475): a context's credentials are only sent to its own "+
		"servers\n"+
		"  fix: omit --context or --server, or create a context for that server with `doproxy context add`\n",
		"status", "--context", "prod", "--server", "lb9:7475")
}

func TestContextsThatAreRefused(t *testing.T) {
	b := newBench(t)
	b.env = map[string]string{"DOPROXY_CLI_CONFIG": filepath.Join(filepath.Dir(b.sock), "c.yml")}
	for args, want := range map[string]string{
		"add prod":                                          "--server is missing",
		"add local --server lb1:7475":                       `invalid context name "local"`,
		"add a/b --server lb1:7475":                         `invalid context name "a/b"`,
		"add prod --server lb1":                             "neither host:port nor unix",
		"add prod --server lb1:1 --token-file /nowhere":     "without TLS",
		"add prod --server lb1:1 --tls --token-file /none":  "no such file",
		"add prod --server lb1:1 --ca-file /does/not/exist": "no such file",
		"add prod --server lb1:1 --cert-file a.crt":         "--cert-file a.crt: the private key is missing: add --key-file",
		"add prod --server lb1:1 --key-file a.key":          "--key-file a.key: the certificate is missing: add --cert-file",
		"remove local":                                      "built-in context",
		"remove prod":                                       `there is no context "prod"`,
	} {
		if got := b.run(append([]string{"context"}, strings.Fields(args)...)...); got.exit != ExitUsage || !strings.Contains(got.err, want) {
			t.Errorf("context %s: exit %d, lacks %q:\n%s", args, got.exit, want, got.err)
		}
	}
	if _, err := os.Stat(b.env["DOPROXY_CLI_CONFIG"]); err == nil {
		t.Error("a file was written")
	}
	for text, want := range map[string]string{
		"contexts: {a: {server: [x]}}":         "line 1: unknown key server",
		"contexts: {a: {tls: true}}":           "context a has no servers",
		"contexts: {a: {servers: [x]}}":        "context a: server \"x\" is neither host:port",
		"contexts: [":                          "did not find",
		"current: gone\ncontexts: {}\n":        `there is no context "gone"`,
		"contexts: {a: {servers: 'lb1:7475'}}": "line 1: cannot",
	} {
		b.write("c.yml", text)
		if got := b.run("context", "show"); (got.exit != 0) != (want != "") || !strings.Contains(got.err, want) {
			t.Errorf("%s: exit %d, lacks %q:\n%s", text, got.exit, want, got.err)
		}
	}
	b.write("c.yml", "contexts: [") // does not keep anybody from their own node
	b.want(0, "context  local\nservers  unix:///run/doproxy/doproxy.sock  context local\n", "", "context", "show", "--context", "local")
}

// Neither of two commands at the same time undoes what the other one did.
//
//test:race
func TestContextsAddedAtOnce(t *testing.T) {
	b := newBench(t)
	b.env = map[string]string{"DOPROXY_CLI_CONFIG": filepath.Join(filepath.Dir(b.sock), "c.yml")}
	var all sync.WaitGroup
	names := strings.Split("abcdefghijklmnop", "")
	for _, name := range names {
		all.Go(func() { b.run("context", "add", name, "--server", "lb1:7475") })
	}
	all.Wait()
	var out struct{ Contexts []struct{ Name string } }
	if err := json.Unmarshal([]byte(b.run("context", "list", "-o", "json").out), &out); err != nil || len(out.Contexts) != len(names)+1 {
		t.Errorf("%v: %+v, want %d and local", err, out, len(names))
	}
}

func TestContextJSONShowsNoToken(t *testing.T) {
	b := newBench(t)
	b.env = map[string]string{"DOPROXY_SERVER": "127.0.0.1:7475", "DOPROXY_API_TOKEN": "doproxy_ci_SECRET"}
	for _, format := range []string{"plain", "json"} {
		got := b.run("context", "show", "-o", format)
		if got.exit != 0 || strings.Contains(got.out+got.err, "SECRET") || !strings.Contains(got.out, "DOPROXY_API_TOKEN") {
			t.Errorf("exit %d:\n%s%s", got.exit, got.out, got.err)
		}
	}
}

// A question names the cluster that it is about.
func TestQuestionsNameTheContext(t *testing.T) {
	b := newBench(t)
	b.env["DOPROXY_CLI_CONFIG"] = b.write("c.yml", "current: prod\ncontexts: {prod: {servers: ['unix://"+b.sock+"']}}")
	delete(b.env, "DOPROXY_SERVER")
	b.answer = "n\n"
	if got := b.run("cluster", "remove", "lb3"); !strings.Contains(got.err, "prod: Remove lb3? [y/N]") {
		t.Errorf("exit %d:\n%s", got.exit, got.err)
	}
}

// TestSwitchedContext: `context use` in one terminal does not turn what is typed in another against another cluster.
func TestSwitchedContext(t *testing.T) {
	b := newBench(t)
	b.width = 100
	delete(b.env, "DOPROXY_SERVER")
	b.env["DOPROXY_CLI_CONFIG"] = b.write("c.yml", "current: staging\ncontexts: {prod: {servers: ['unix://"+b.sock+"']}, staging: {servers: ['unix://"+b.sock+"']}}")
	at := func(terminal, answer string, args ...string) result {
		t.Helper()
		b.terminal, b.answer = terminal, answer
		return b.run(args...)
	}
	scale := []string{"scale", "web=1", "--no-wait"}
	at("1", "", "status")
	if got := at("1", "", "scale", "web=3", "--no-wait"); got.exit != 0 || !strings.Contains(got.err, "context staging (unix://") {
		t.Errorf("a change names its context: %+v", got)
	}
	at("2", "", "context", "use", "prod")
	if got := at("2", "no\n", scale...); got.exit != 0 || strings.Contains(got.err, "[y/N]") {
		t.Errorf("the terminal that switched is asked: %+v", got)
	}
	at("2", "", "scale", "web=3", "--no-wait")
	if got := at("1", "no\n", scale...); got.exit != ExitFailed || !strings.Contains(got.err, "staging") || !strings.Contains(got.err, "prod: scale web to 1?") {
		t.Errorf("the other terminal is not asked: %+v", got)
	}
	if got := at("1", "no\n", "delete", "auto-nginx-0", "--no-wait"); got.exit != ExitFailed {
		t.Errorf("nor is it before it deletes a droplet: %+v", got)
	}
	if got := at("1", "no\n", append(scale, "--context", "prod")...); strings.Contains(got.err, "[y/N]") {
		t.Errorf("who names the context is asked: %+v", got)
	}
	at("2", "", "scale", "web=3", "--no-wait")
	if got := at("1", "yes\n", scale...); got.exit != 0 {
		t.Errorf("after a yes: %+v", got)
	}
	at("2", "", "scale", "web=3", "--no-wait")
	if got := at("1", "no\n", scale...); got.exit != 0 {
		t.Errorf("it asks twice: %+v", got)
	}
	at("2", "", "context", "use", "staging")
	b.width = 0
	if got := at("1", "", scale...); got.exit != 0 || got.err != "" {
		t.Errorf("a script waits for an answer, or reads more than before: %+v", got)
	}
}
