package digitalocean

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
)

// transport adds the token, records the request limit, spends from the budget, and keeps the
// parts of an error's body that godo drops. It removes the token from every answer.
type transport struct {
	next    http.RoundTripper
	token   func() (string, error)
	observe func(Limits)
	budget  *cloud.Budget // may be nil
	scopes  *scopeRecord
	report  func(Request) // may be nil
	onStall func()        // may be nil
}

// errToken means that the request was not sent, because there is no token.
var errToken = errors.New("reading the API token")

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	token, err := t.token()
	if token = strings.TrimSpace(token); err == nil && token == "" {
		err = errors.New("it is empty")
	}
	if err != nil {
		if req.Body != nil {
			req.Body.Close()
		}
		return nil, fmt.Errorf("%w: %w", errToken, err)
	}
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", "Bearer "+token)
	if t.budget != nil {
		t.budget.Spend(time.Now())
	}
	began := time.Now()
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		t.reportRequest(req, 0, began)
		return nil, err // an error of the connection does not contain the request's header
	}
	if !hasOwnLimit(req) {
		t.recordLimits(resp)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	resp.Body.Close()
	t.reportRequest(req, resp.StatusCode, began)
	if err == nil && len(body) > maxAnswer {
		err = fmt.Errorf("the response is longer than %d bytes", maxAnswer)
	}
	if bytes.Contains(body, []byte(token)) {
		body = bytes.ReplaceAll(body, []byte(token), []byte(hidden))
	}
	if t.onStall != nil && !isFromAPI(resp.StatusCode, body) {
		t.onStall()
	}
	switch {
	case resp.StatusCode >= 300:
		p := problemOf(body, token, err)
		if p.ID != "" { // the API's own answer
			t.scopes.observe(req, resp.StatusCode)
		}
		resp.Body = p
	case err != nil:
		return nil, fmt.Errorf("reading the response: %w", err)
	case len(body) > 0 && !isObject(body), req.Method == http.MethodDelete && resp.StatusCode != http.StatusNoContent:
		return nil, fmt.Errorf("the response (status %d, type %.50q) is not from the API: check for a proxy or a login page between this "+
			"machine and DigitalOcean",
			resp.StatusCode, resp.Header.Get("Content-Type"))
	default:
		t.scopes.observe(req, resp.StatusCode)
		resp.Body = io.NopCloser(bytes.NewReader(body))
	}
	return resp, nil
}

// reportRequest reports a request that was sent at a time, and the status of its answer; 0 if there was none.
func (t *transport) reportRequest(req *http.Request, status int, began time.Time) {
	if t.report == nil {
		return
	}
	_, path, _ := strings.Cut(req.URL.Path, "/v2/")
	resource, _, _ := strings.Cut(path, "/")
	t.report(Request{Method: req.Method, Resource: resource, Status: status, Took: time.Since(began)})
}

// maxAnswer bounds how much of an answer is read, in bytes. A page of 200 droplets has about
// 600,000 bytes.
const maxAnswer = 16 << 20

// isObject reports whether a body can be a JSON object, as all bodies of the API are.
func isObject(body []byte) bool {
	body = bytes.TrimSpace(body)
	return len(body) > 0 && body[0] == '{'
}

const hidden = "(hidden)"

// credential matches the value of an Authorization header, or a token of DigitalOcean.
var credential = regexp.MustCompile(`(?i)\b(?:(?:bearer|basic)[ :]+[a-z0-9._~+/-]{16,}=*|do[a-z]_v1_[0-9a-f]+)`)

// hideCredentials removes credentials from the text of an error, also where the token is cut
// or is another one.
func hideCredentials(text, token string) string {
	return credential.ReplaceAllLiteralString(strings.ReplaceAll(text, token, hidden), hidden)
}

// hasOwnLimit reports whether a request's 429 and rate limit headers say nothing about other requests. SSH keys can be listed 10 times a
// minute, independently of the token's limits. Source: DigitalOcean API v2, "Rate limit".
func hasOwnLimit(req *http.Request) bool {
	return req.Method == http.MethodGet && strings.HasSuffix(req.URL.Path, "/v2/account/keys")
}

// recordLimits records what an answer reports about the request limit.
func (t *transport) recordLimits(resp *http.Response) {
	l, ok := limitsOf(resp.Header)
	if ok {
		t.observe(l)
	}
	if t.budget == nil {
		return
	}
	if ok {
		t.budget.ObserveLimit(l.Limit, l.Remaining, l.Reset, l.At)
	}
	if resp.StatusCode == http.StatusTooManyRequests {
		t.budget.Hold(retryAfter(resp.Header, time.Now()))
	}
}

func limitsOf(h http.Header) (Limits, bool) {
	now := time.Now()
	limit, err1 := strconv.Atoi(h.Get("RateLimit-Limit"))
	remaining, err2 := strconv.Atoi(h.Get("RateLimit-Remaining"))
	reset, ok := resetTime(h, now)
	return Limits{Limit: limit, Remaining: remaining, Reset: reset, At: now}, err1 == nil && err2 == nil && ok
}

// clockTolerance is how much this machine's clock may differ from the header Date, which has
// whole seconds, and still count as correct.
const clockTolerance = 2 * time.Second

// resetTime returns RateLimit-Reset by the clock of now, with a monotonic reading if now has
// one. The header uses the API's clock, which the header Date shows.
func resetTime(h http.Header, now time.Time) (time.Time, bool) {
	unix, err := strconv.ParseInt(h.Get("RateLimit-Reset"), 10, 64)
	if err != nil {
		return time.Time{}, false
	}
	left := time.Unix(unix, 0).Sub(now)
	if date, err := http.ParseTime(h.Get("Date")); err == nil && now.Sub(date).Abs() > clockTolerance {
		left = time.Unix(unix, 0).Sub(date)
	}
	return now.Add(left), true
}

// problem is the body of an answer with the error that it contains. ID is empty if the body
// does not have the API's form, so that something else answered.
type problem struct {
	io.Reader
	ID      string `json:"id"`
	Message string `json:"message"`
}

func (*problem) Close() error { return nil }

// problemOf parses the body of an error. readErr is the error of reading it.
func problemOf(body []byte, token string, readErr error) *problem {
	p := &problem{Reader: bytes.NewReader(body)}
	if readErr != nil || json.Unmarshal(body, p) != nil {
		p.ID, p.Message = "", ""
	}
	p.ID, p.Message = hideCredentials(p.ID, token), hideCredentials(p.Message, token)
	return p
}
