package conflict_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
)

// words splits a command at spaces. A ~ is a space within a word.
func words(line string) (all []string) {
	for word := range strings.FieldsSeq(line) {
		all = append(all, strings.ReplaceAll(word, "~", " "))
	}
	return all
}

func findIn(c inventory.Container) []conflict.Conflict {
	return conflict.FindInContainer(&inventory.PoolSpec{Template: inventory.Template{Container: &c}})
}

func TestComposeSyntaxInAHealthCommand(t *testing.T) {
	for _, line := range []string{"CMD curl localhost", "CMD-SHELL true"} {
		if got := findIn(inventory.Container{HealthCommand: words(line)}); len(got) != 1 {
			t.Errorf("%q: got %v, want 1 conflict", line, got)
		}
	}
}

func TestShellSyntaxInEveryCommand(t *testing.T) {
	for _, line := range []string{
		"gunicorn -b 0.0.0.0:$PORT app", "serve --port=${PORT:-80}", "serve [::]:$PORT", "a && b", "a | b", "a ; b", "a >/dev/null", "a 2>&1",
		"bundle~exec~sidekiq", "QUEUE=mail rake work", "java $JAVA_OPTS -jar a.jar", "java -Dserver.port=$PORT", "sh start.sh $PORT",
	} {
		command := words(line)
		if got := findIn(inventory.Container{Command: command, ReleaseCommand: command, Jobs: []inventory.Job{{Command: command}}}); len(got) != 3 {
			t.Errorf("%q: got %v, want 3 conflicts", command, got)
		}
		if got := findIn(inventory.Container{HealthCommand: command}); len(got) != 1 {
			t.Errorf("health command %q: got %v, want 1 conflict", command, got)
		}
		if got := findIn(inventory.Container{Entrypoint: command}); len(got) != 1 {
			t.Errorf("entrypoint %q: got %v, want 1 conflict", command, got)
		}
	}
}

func TestCorrectCommands(t *testing.T) {
	for _, line := range []string{
		"", "sh -c a~&&~b~$PORT", "/bin/bash -lc $START", "tini -- bash -o pipefail -c a~|~b", "nginx -g daemon~off;", "php -r echo~$HOME;",
		"awk {print$NF}", "find /tmp -exec rm {} ; -print", "import --separator ; a.csv", "envsubst $PORT", "uwsgi --http :$(PORT)",
		"serve --hash=$2b$10$ABC", "java -jar a.jar --server.port=${PORT}", "env A=b serve", "rake work QUEUE=*", "grep ^a|b$",
	} {
		all := words(line)
		for i := range len(all) + 1 {
			if got := findIn(inventory.Container{Entrypoint: all[:i], Command: all[i:]}); len(got) > 0 {
				t.Errorf("%q and %q: got %v, want no conflict", all[:i], all[i:], got)
			}
		}
	}
}

func TestNeedsShell(t *testing.T) {
	for line, want := range map[string]bool{"bundle exec puma -C 'a b.rb'\n": false, "a --b=c": false, "A=b c": true, "a $B": true, "a; b": true} {
		if got := conflict.NeedsShell(line); got != want {
			t.Errorf("%q: got %t, want %t", line, got, want)
		}
	}
}

func TestSecondPort(t *testing.T) {
	for value, want := range map[string]int{"3000": 1, ":3000": 1, "8080": 0, "0.0.0.0:8080": 0, "": 0} {
		if got := findIn(inventory.Container{Port: 8080, Env: map[string]string{"PORT": value}}); len(got) != want {
			t.Errorf("PORT=%s: got %v, want %d conflicts", value, got, want)
		}
	}
}

func TestIsScratch(t *testing.T) {
	for directory, want := range map[string]bool{
		"/tmp/": true, "/var/run/php": true, "/var/cache/nginx": true, "/app/log": true, "/data": false, "/catalog": false, "/runner": false,
	} {
		if got := conflict.IsScratch(directory); got != want {
			t.Errorf("%s: got %t, want %t", directory, got, want)
		}
	}
}
