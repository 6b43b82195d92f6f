package digitalocean

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Ping returns an error if the API does not respond on a new connection. Its own errors are responses, and a page of Cloudflare or a proxy
// is none. The request has no token, so it does not count towards the account's request limit. Of the options, it uses BaseURL, UserAgent
// and Transport.
func Ping(ctx context.Context, o Options) error {
	address, err := url.JoinPath(cmp.Or(o.BaseURL, DefaultBaseURL), "v2/account")
	if err != nil {
		return fmt.Errorf("digitalocean: base URL: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return fmt.Errorf("digitalocean: %w", err)
	}
	req.Header.Set("User-Agent", cmp.Or(o.UserAgent, "doproxy"))

	next := o.Transport
	if next == nil {
		fresh := newTransport()
		fresh.DisableKeepAlives = true
		next = fresh
	}
	resp, err := next.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("digitalocean: %w", err)
	}
	defer resp.Body.Close()

	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return fmt.Errorf("digitalocean: reading the response: %w", err)
	}
	if !isFromAPI(resp.StatusCode, body) {
		return fmt.Errorf("digitalocean: the response (status %d) is not from the API", resp.StatusCode)
	}
	return nil
}

// isFromAPI reports whether a response has the API's form. Cloudflare's errors can be JSON too, but have no ID.
func isFromAPI(status int, body []byte) bool {
	if status < http.StatusMultipleChoices {
		return len(body) == 0 || isObject(body)
	}
	var p problem
	return json.Unmarshal(body, &p) == nil && p.ID != ""
}

// stallAfter is how long a request may go without a response before Options.OnStall is called. Its timeout is too late for a failover.
const stallAfter = 2 * time.Second

// stallTransport reports the requests that get no response in time.
type stallTransport struct {
	next    http.RoundTripper
	onStall func()
}

func (t stallTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	timer := time.AfterFunc(stallAfter, t.onStall)
	defer timer.Stop()

	resp, err := t.next.RoundTrip(req)
	if err != nil && req.Context().Err() == nil {
		t.onStall()
	}
	return resp, err
}
