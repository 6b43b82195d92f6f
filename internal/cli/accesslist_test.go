package cli

import (
	"strings"
	"testing"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// benchWithColleagues has Alice with a certificate, Carol with a token and one that she created, and the caller's token ci.
func benchWithColleagues(t *testing.T) *bench {
	b := newBench(t)
	b.fake.accessFake.certificates = []*doproxyv1.Certificate{{Name: "certificates/01", Subject: "alice"}}
	b.fake.tokens = []*doproxyv1.Token{
		{Name: "tokens/carol"}, {Name: "tokens/script", Creator: "token:carol"}, {Name: "tokens/ci"}, {Name: "tokens/dan", Invitation: true},
	}
	return b
}

func TestAccessListHasEveryone(t *testing.T) {
	b := benchWithColleagues(t)
	for _, args := range []string{"access list", "access list -o table", "access list -o json"} {
		got := b.run(strings.Fields(args)...).out
		for _, want := range []string{"alice", "carol", "dan", "invitation"} {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %s in it", args, got, want)
			}
		}
	}
}

func TestRevokingANameRemovesItsToken(t *testing.T) {
	for _, group := range []string{"access", "token"} {
		b := benchWithColleagues(t)
		if got, want := b.run(group, "revoke", "carol"), "`doproxy token revoke script`"; got.exit != ExitRefused || !strings.Contains(got.err, want) {
			t.Errorf("%s revoke: got %+v, want exit code %d and %s", group, got, ExitRefused, want)
		}
		if got := b.run("token", "list", "-o", "json").out; strings.Contains(got, "tokens/carol") {
			t.Errorf("%s revoke: got %s, want no token carol", group, got)
		}
	}
}

func TestAccessRevokeKeepsTheCallersToken(t *testing.T) {
	if got, want := benchWithColleagues(t).run("access", "revoke", "ci"), "lock you out"; !strings.Contains(got.err, want) {
		t.Errorf("got %+v, want %q in it", got, want)
	}
}
