package launch

import (
	"net/http"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

const oauthToken = "doo_v1_0123"

func (w *world) editAccount(members map[string]any) {
	w.t.Helper()
	w.fault(dosim.Fault{Kind: dosim.FaultEdit, Path: "/v2/account", Set: members})
}

func TestAccountThatCannotCreate(t *testing.T) {
	for want, members := range map[string]map[string]any{
		`locked: "Your balance is past due."`: {"account.status": "locked", "account.status_message": "Your balance is past due."},
		"email address is not verified":       {"account.email_verified": false},
	} {
		w := newWorld(t, dosim.Options{})
		w.editAccount(members)
		w.refuses(cli.ExitRefused, []string{"--region", "nyc3", "--dry-run", w.file("")}, want)
		w.refuses(cli.ExitRefused, []string{"--region", "nyc3", "--yes", w.file("")}, want)
	}
}

func TestAccountThatOnlyWarns(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.editAccount(map[string]any{"account.status": "warning", "account.status_message": "Update your card."})
	if _, got := w.must("--region", "nyc3", "--yes", "--nodes", "1", w.file("")); !strings.Contains(got, "Update your card.") {
		t.Errorf("a launch with the status warning: got %q, want DigitalOcean's message", got)
	}

	if err := w.sim.ClearFaults(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.editAccount(map[string]any{"account.status": "locked"})
	if _, got := w.must("--yes", "--nodes", "3"); !strings.Contains(got, "account is locked") {
		t.Errorf("a repair in a locked account: got %q, want a warning", got)
	}
}

func TestForbiddenCreateNamesBilling(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.fault(dosim.Fault{
		Kind: dosim.FaultError, Method: http.MethodPost, Path: "/v2/droplets", Status: http.StatusForbidden,
		Message: "A payment method is required",
	})
	_, errs, _ := w.run(t.Context(), "--region", "nyc3", "--yes", "--nodes", "1", w.file(""))
	_, fixes, _ := strings.Cut(errs, "fix: ")
	if got, _, _ := strings.Cut(fixes, "\n"); !strings.Contains(got, "billing") {
		t.Errorf("got the first fix %q, want one about billing", got)
	}
}

func TestOAuthToken(t *testing.T) {
	w := newWorld(t, dosim.Options{LimitedTokens: map[string][]string{oauthToken: scopesWithout("")}})
	w.token = oauthToken
	file := w.file("")
	for _, flag := range []string{"--dry-run", "--yes"} {
		w.refuses(cli.ExitRefused, []string{"--region", "nyc3", flag, file}, "account/api/tokens", "--allow-oauth-token")
	}
	w.must("--region", "nyc3", "--yes", "--nodes", "1", "--allow-oauth-token", file)

	if _, got := w.must("--yes", "--nodes", "3"); !strings.Contains(got, "the cluster keeps its own token") {
		t.Errorf("a repair: got %q, want a warning", got)
	}

	w.deleteNamed("doproxy-lb-1", "doproxy-lb-2", "doproxy-lb-3")
	w.create("web-1", "doproxy:"+testUID)
	w.refuses(cli.ExitRefused, []string{"--yes"}, "--allow-oauth-token") // a rebuilt cluster gets the token
	w.must("--undo", "--yes", "--delete-pools")
}
