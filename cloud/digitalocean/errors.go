package digitalocean

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// translate turns an error of godo into one of package cloud, wrapped with what failed. byID
// says that the request named one resource, so that a 404 means that it is gone.
func translate(err error, byID bool, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), classify(err, byID))
}

// classify returns the error of package cloud that an error of godo stands for.
func classify(err error, byID bool) error {
	answer, ok := errors.AsType[*godo.ErrorResponse](err)
	if !ok || answer.Response == nil {
		return classifyUnanswered(err)
	}
	status := answer.Response.StatusCode
	p, _ := answer.Response.Body.(*problem)
	if p == nil {
		p = &problem{}
	}
	switch {
	case status == http.StatusTooManyRequests:
		return &cloud.ThrottledError{Until: retryAfter(answer.Response.Header, time.Now())}
	case p.ID == "", status < 400, status == http.StatusRequestTimeout, status >= 500:
		// This includes the answer of a proxy on the way: its page with status 404 must not
		// be mistaken for the API's answer that something is gone.
		message := cmp.Or(p.Message, http.StatusText(status))
		if p.ID == "" {
			message += " (from Cloudflare or a proxy, not from the API)"
		}
		return fmt.Errorf("%w: status %d: %s", cloud.ErrAmbiguous, status, message)
	case status == http.StatusNotFound && byID:
		return cloud.ErrNotFound
	}
	refused := &cloud.RefusedError{Status: status, ID: p.ID, Message: p.Message, Field: fieldOf(status)}
	if req := answer.Response.Request; status == http.StatusForbidden && req != nil {
		if o, ok := findOperation(req.Method, req.URL.Path); ok {
			refused.Message += ": the token needs " + strings.Join(o.scopes, " and ") + ", or the account is locked or unpaid"
		}
	}
	return refused
}

// fieldOf returns what must be changed after an answer with this status, whatever the
// request was: 401 means invalid credentials (API v2), 403 a token without the right.
func fieldOf(status int) string {
	if status == http.StatusUnauthorized || status == http.StatusForbidden {
		return inventory.TokenField
	}
	return ""
}

// asBusy turns a refusal because of an action in progress on the address or the droplet into
// a *cloud.BusyError. The API has no id for it, only messages such as "Droplet already has a
// pending event." and "The reserved IP already has a pending event." for an address.
func asBusy(err error) error {
	refused, ok := errors.AsType[*cloud.RefusedError](err)
	if !ok || refused.Status != http.StatusUnprocessableEntity {
		return err
	}
	who, _, pending := strings.Cut(strings.ToLower(refused.Message), "pending event")
	if !pending {
		return err
	}
	return &cloud.BusyError{Droplet: strings.Contains(who, "droplet"), Message: refused.Message}
}

// classifyUnanswered is classify for a request without an answer. Only if no connection was
// established is it certain that nothing was done.
func classifyUnanswered(err error) error {
	if errors.Is(err, errToken) {
		return &cloud.RefusedError{ID: "no_token", Message: err.Error()}
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return &cloud.RefusedError{ID: "unreachable", Message: "cannot reach the API: " + op.Error()}
	}
	return fmt.Errorf("%w: %w", cloud.ErrAmbiguous, err)
}

// retryAfter returns when a throttled caller may try again: what Retry-After says, at most an hour
// from now, or without it a minute from now. RateLimit-Reset is that of the hour's limit, and an answer does
// not tell whether it was the minute's that refused the call.
func retryAfter(h http.Header, now time.Time) time.Time {
	wait := time.Minute
	if s, err := strconv.Atoi(h.Get("Retry-After")); err == nil && s >= 0 {
		wait = time.Duration(min(s, int(time.Hour/time.Second))) * time.Second
	}
	return now.Add(wait)
}
