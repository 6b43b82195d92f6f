package live

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/digitalocean/godo"
)

func (r *run) checkStanding(ctx context.Context) error {
	var body struct{ Account godo.Account }
	if err := r.account.get(ctx, "account", &body); err != nil {
		return err
	}
	status := body.Account.Status
	return errors.Join(
		expect(status == "active" || status == "warning", "the status is %q", status),
		expect(body.Account.EmailVerified, "email_verified is not true"))
}

func (r *run) checkTokenPrefix(context.Context) error {
	if r.api != realAPI {
		return inapplicableError("a simulator's token can be any text")
	}
	return expectPersonalToken(r.account.token)
}

func expectPersonalToken(token string) error {
	if strings.HasPrefix(token, "doo_v1_") {
		return errors.New("this is an OAuth token, such as doctl's: run the test with a personal access token")
	}
	return expect(strings.HasPrefix(token, "dop_v1_"), "the token has another prefix")
}

// checkErrorBody checks what doproxy tells the API's errors from Cloudflare's pages by.
func (r *run) checkErrorBody(ctx context.Context) error {
	err := account{url: r.account.url}.get(ctx, "account", nil)
	response, ok := errors.AsType[*statusError](err)
	if !ok || response.status != http.StatusUnauthorized {
		return expectStatus(err, http.StatusUnauthorized)
	}

	var body struct{ ID string }
	isJSON := json.Unmarshal([]byte(response.body), &body) == nil
	return expect(isJSON && body.ID != "", "the response has no id: %v", response)
}
