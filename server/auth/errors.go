package auth

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

func unauthenticated(reason, message string) error {
	return &api.Error{Code: codes.Unauthenticated, Reason: reason, Message: message}
}

// howToGetToken is the fix of most refusals.
const howToGetToken = "ask an admin for a token (doproxy token create), and send it with each request as `authorization: Bearer TOKEN`"

func errNoCredentials() error {
	return unauthenticated(api.ReasonUnauthenticated, "authentication required: present a client certificate, or "+howToGetToken)
}

func errNoToken(value string) error {
	what := "the bearer token is not a doproxy API token, which begins with " + tokenPrefix
	if strings.HasPrefix(value, "dop_v1_") {
		what = "the bearer token is a DigitalOcean token: set DOPROXY_API_TOKEN to a doproxy API token"
	}
	return unauthenticated(api.ReasonTokenInvalid, what)
}

func errTokenUnknown(name string) error {
	return unauthenticated(api.ReasonTokenInvalid, fmt.Sprintf(
		"the token %s is not valid: it was revoked, is mistyped, or belongs to another cluster", name))
}

// errNotRead is for an agent that has just started: what it has saved may be older than the token.
func errNotRead(name string) error {
	return &api.Error{Code: codes.Unavailable, Reason: api.ReasonInventoryOutdated, Message: fmt.Sprintf(
		"this node cannot validate the token %s until it has synced with the store: try again in a moment", name)}
}

func errTokenExpired(t *inventory.Token) error {
	return unauthenticated(api.ReasonTokenInvalid, fmt.Sprintf("the token %s expired at %s: create a new one (doproxy token create)", t.Name,
		t.Expires.UTC().Format(time.DateTime)))
}

func denied(i *Identity, reason, message string) *api.Error {
	return &api.Error{Code: codes.PermissionDenied, Reason: reason, Message: message,
		Metadata: map[string]string{"identity": i.Name, "role": string(i.Role)}}
}

func errNoRole(i *Identity) error {
	return denied(i, api.ReasonRoleMissing,
		i.Name+" has no role on this node: assign one in api.roles of the node's doproxy.yml, or "+howToGetToken)
}

func errRoleTooSmall(i *Identity, method string, need inventory.Role) *api.Error {
	return denied(i, api.ReasonRoleMissing, fmt.Sprintf("%s requires the role %s, but %s has the role %s", method, need, i.Name, i.Role))
}

// CheckSecrets returns an error unless the caller may see secrets.
func (i *Identity) CheckSecrets() error {
	if i.IsAdmin() {
		return nil
	}
	return denied(i, api.ReasonRoleMissing, fmt.Sprintf("reading secrets requires the role %s, but %s has the role %s: retry without secrets",
		inventory.RoleAdmin, i.Name, i.Role))
}

func errNotLocal(i *Identity, method string) error {
	return denied(i, api.ReasonNotLocal, method+" is only available over the node's Unix socket: run the command on the node, as root")
}

func errOtherPool(i *Identity, method string) *api.Error {
	return denied(i, api.ReasonPoolNotGranted,
		fmt.Sprintf("%s may only access %s; this %s request is outside that scope", i.Name, poolList(i.Pools),
			method))
}

// withClaim adds to the denial of a method that nothing was changed, unless the method only reads.
func withClaim(e *api.Error, method string) error {
	if Changes(method) {
		e.Claim = api.NothingChanged
	}
	return e
}

func poolList(pools []string) string {
	if len(pools) == 1 {
		return "pool " + pools[0]
	}
	return "pools " + strings.Join(pools, ", ")
}
