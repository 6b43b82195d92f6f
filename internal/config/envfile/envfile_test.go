package envfile_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/config/envfile"
)

func TestParse(t *testing.T) {
	got, _, err := envfile.Parse([]byte("\ufeff# comment\r\n\r\nexport URL = postgres://a:b#c@db/x?y=z # comment\r\n" + `HASH=$2b$10$ABC
EMPTY=
COMMENTED= # nothing
COLOR=#fff
ESCAPED="a\nb \"c\" \\n ${HOME} # d" # comment
PEM='one\n
two
'
JSON={"a": "b"}`))
	want := map[string]string{
		"URL": "postgres://a:b#c@db/x?y=z", "HASH": "$2b$10$ABC", "EMPTY": "", "COMMENTED": "", "COLOR": "#fff",
		"ESCAPED": "a\nb \"c\" \\n ${HOME} # d", "PEM": "one\\n\ntwo\n", "JSON": `{"a": "b"}`,
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestErrorsOmitValues(t *testing.T) {
	for text, want := range map[string]string{
		"A='1\n2'\nhunter2":  "line 3 is not NAME=value",
		"1A=hunter2":         "line 1 is not NAME=value",
		"A=\"hunter2\nB=1":   "line 1 has a value that starts with a quote",
		"A='hunter2'x":       "line 1 has a value that starts with a quote",
		"A=hunter2\n\nA=two": "line 3 sets A again",
		"A=hunter2\xff":      "not UTF-8",
		"# hunter2":          "no variables",
	} {
		if _, _, err := envfile.Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestWarnsOfExpansions(t *testing.T) {
	for value, isWarned := range map[string]bool{
		"postgres://${hunter}/shop": true, "$hunter": true, "$(echo hunter)": true, "`two hunters`": true, `"a $hunter"`: true,
		"'${hunter}'": false, `"\$hunter"`: false, "$2b$10$hunter": false, "hunter$": false, "hunter # $HOME": false,
	} {
		_, warnings, err := envfile.Parse([]byte("A=1\nB=" + value))
		if got := strings.Join(warnings, ""); err != nil || strings.HasPrefix(got, "line 2 ") != isWarned || strings.Contains(got, "hunter") {
			t.Errorf("%s: got %q, %v", value, warnings, err)
		}
	}
}

func TestOneWarningPerFile(t *testing.T) {
	_, got, err := envfile.ParseSecrets([]byte(`APP_NAME=Laravel
APP_KEY=base64:bm90IGEgcmVhbCBrZXk=
APP_DEBUG=true
DB_USERNAME=shop
DB_PASSWORD=xKqTzmWv
QUEUE_CONNECTION=database
MAIL_FROM_NAME="${APP_NAME}"
VITE_APP_NAME="${APP_NAME}"
LOG=off
`))
	want := []string{
		"lines 7, 8 have $ or backticks, which are not expanded: write the final values of MAIL_FROM_NAME, VITE_APP_NAME, in single quotes. " +
			"Also, secrets are masked everywhere in logs, even common words and numbers: " +
			"move APP_DEBUG, APP_NAME, DB_USERNAME, QUEUE_CONNECTION to template.container.env or env_file, " +
			"or lengthen those that are real secrets. " +
			"A stored secret overrides env, so also run `doproxy secret delete POOL NAME` for each one that you move",
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestBareCarriageReturns(t *testing.T) {
	got, _, err := envfile.Parse([]byte("# comment\rA=1\r\rB=2 # comment\rC='x\ry' # comment\rD=4\n"))
	if want := map[string]string{"A": "1", "B": "2", "C": "x\ry", "D": "4"}; !maps.Equal(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	if _, _, err := envfile.Parse([]byte("A=1\rB\r")); err == nil || !strings.HasPrefix(err.Error(), "line 2 ") {
		t.Errorf("got %v, want an error in line 2", err)
	}
}
