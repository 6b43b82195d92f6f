package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestTokens(t *testing.T) {
	b := newBench(t)
	b.want(0, "There are no tokens. Create one with `doproxy token create`.\n", "", "token")
	b.want(0, "doproxy_ci_SECRET\n", "doproxy: token ci: operator of web and api, until 2026-05-30T12:00:00Z. It is not shown again.\n",
		"token", "create", "--name", "ci", "--role", "operator", "--pool", "web,api", "--expires", "90d")
	b.want(ExitRefused, "", "doproxy: token create: there is a token ci already\n", "token", "create", "--name", "ci", "--role", "admin")
	file := filepath.Join(filepath.Dir(b.sock), "alice")
	b.want(0, "", "doproxy: token alice: admin, it does not expire. It is not shown again.\ndoproxy: to use it: --token-file "+file+
		", or DOPROXY_API_TOKEN_FILE\n", "token", "create", "--name", "alice", "--role", "admin", "--output-file", file)
	data, err := os.ReadFile(file)
	if info, statErr := os.Stat(file); err != nil || statErr != nil || string(data) != "doproxy_alice_SECRET\n" || info.Mode().Perm() != 0o600 {
		t.Errorf("the file has %q, %v, mode %v", data, err, info.Mode())
	}
	b.want(0, "ci     operator  web and api  in 90d  0s  user:root\nalice  admin     -            never   0s  user:root\n", "", "token", "list")
	if got := b.run("token", "list", "-o", "json"); got.exit != 0 || strings.Contains(got.out, "SECRET") || !strings.Contains(got.out, `"role": "operator"`) {
		t.Errorf("exit %d:\n%s", got.exit, got.out)
	}
	b.want(0, "Revoked token ci: calls with it are now rejected.\n", "", "token", "revoke", "ci")
	b.want(ExitNotFound, "", "doproxy: token revoke ci: there is no token ci\n", "token", "revoke", "ci")
	b.want(0, "token:ci, operator of web and api\n", "", "whoami")
}

func TestTokensThatAreNotMade(t *testing.T) {
	b := newBench(t)
	for args, want := range map[string]string{
		"":                                     "--name and --role are required",
		"--name ci":                            "--name and --role are required",
		"--name ci --role operater":            "must be viewer, operator, admin: did you mean operator?",
		"--name ci --role admin --expires 90":  `"90" is not a duration`,
		"--name ci --role admin --expires -1d": "is not a duration",
		"--name ci --role admin --expires 1000000d":              `"1000000d" is too long: at most 36500d`,
		"--name ci --role admin --expires 99999999999999999999d": "is too long: at most 36500d",
		"--name ci --role admin --expires 2000000h":              "is too long: at most 36500d",
	} {
		if got := b.run(append([]string{"token", "create"}, strings.Fields(args)...)...); got.exit != ExitUsage || !strings.Contains(got.err, want) {
			t.Errorf("%s: exit %d, lacks %q:\n%s", args, got.exit, want, got.err)
		}
	}
}

// A shell makes files that everybody can read.
func TestTokensInOpenFiles(t *testing.T) {
	b := newBench(t)
	for mode, isOpen := range map[os.FileMode]bool{0o644: true, 0o640: true, 0o600: false} {
		file, err := os.OpenFile(filepath.Join(t.TempDir(), "token"), os.O_CREATE|os.O_WRONLY, 0o600)
		if err == nil {
			err = file.Chmod(mode)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		errs := &syncBuffer{}
		exit := b.runOn(t.Context(), file, errs, "token", "create", "--name", fmt.Sprint("ci", int(mode)), "--role", "admin")
		if exit != 0 || strings.Contains(errs.String(), "can read the token file") != isOpen {
			t.Errorf("%v: exit %d\n%s", mode, exit, errs)
		}
	}
}

type fullDisk struct{ io.Writer }

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// A token that nobody saw is nobody's: it does not stay.
func TestTokensThatCannotBeWritten(t *testing.T) {
	b := newBench(t)
	got := b.run("token", "create", "--name", "ci", "--role", "admin", "--output-file", "/does/not/exist")
	if got.exit != ExitUnwritten || !strings.Contains(got.err, "so it was revoked") || len(b.fake.tokens) > 0 {
		t.Errorf("exit %d, %d tokens:\n%s", got.exit, len(b.fake.tokens), got.err)
	}
	errs := &syncBuffer{}
	exit := b.runOn(t.Context(), fullDisk{}, errs, "token", "create", "--name", "ci", "--role", "admin")
	if exit != ExitUnwritten || !strings.Contains(errs.String(), "no space left on device") || len(b.fake.tokens) > 0 {
		t.Errorf("exit %d, %d tokens:\n%s", exit, len(b.fake.tokens), errs)
	}
}

func TestTokensWhenAnAnswerIsLost(t *testing.T) {
	b := newBench(t)
	b.fake.loseAnswer = true
	got := b.run("token", "create", "--name", "ci", "--role", "admin")
	if got.exit != ExitUnavailable || !strings.Contains(got.err, "the request may have succeeded anyway: check with `doproxy token list`") {
		t.Errorf("create: exit %d:\n%s", got.exit, got.err)
	}
	b.fake.loseAnswer = true
	b.want(0, "Revoked token ci: calls with it are now rejected.\n", "", "token", "revoke", "ci")
}

// TestPastedToken: what somebody pastes into the wrong command is not repeated, and revoke takes it.
func TestPastedToken(t *testing.T) {
	b := newBench(t)
	hex := strings.Repeat("0123456789abcdef", 4)
	token := "doproxy_ci_" + hex
	for _, args := range [][]string{
		{"token", "revoke", token}, {"token", "revoke", "dop_v1_" + hex}, {"token", "revoke", token, "-o", "json"}, {"scale", token + "=3"}, {"scale", token},
		{"delete", token}, {"protect", token}, {"certs", "revoke", token}, {"node", "drain", token},
		{"pools", "get", token}, {token}, {"print", "--" + token}, {"context", "use", token}, {"apply", "-f", token}, {"status", "--server", token},
	} {
		if got := b.run(args...); strings.Contains(got.out+got.err, hex[:16]) {
			t.Errorf("%s: exit %d\n%s%s", args[:1], got.exit, got.out, got.err)
		}
	}
}
