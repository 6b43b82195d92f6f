package digitalocean

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

// maxThrottled bounds how long one request waits for the rate limit. After that its 429 is returned.
const maxThrottled = 10 * time.Minute

// throttleTransport holds back all requests until the Retry-After of a 429 has passed, and resends those that were rejected. That is safe
// for every method, because a rejected request has no effect.
type throttleTransport struct {
	next  http.RoundTripper
	wait  func(ctx context.Context, until time.Time) error
	until atomic.Pointer[time.Time]
}

func (t *throttleTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		defer req.Body.Close() // each attempt sends a copy
	}
	hold := &t.until
	if hasOwnLimit(req) { // it waits alone
		hold = new(atomic.Pointer[time.Time])
	}
	for deadline := time.Now().Add(maxThrottled); ; {
		if until := hold.Load(); until != nil && time.Now().Before(*until) {
			if err := t.wait(req.Context(), *until); err != nil {
				return nil, err
			}
		}
		attempt := req.Clone(req.Context())
		if req.GetBody != nil {
			var err error
			if attempt.Body, err = req.GetBody(); err != nil {
				return nil, err
			}
		}
		resp, err := t.next.RoundTrip(attempt)
		if err != nil || resp.StatusCode != http.StatusTooManyRequests {
			return resp, err
		}
		now := time.Now()
		until := now.Add(max(time.Second, retryAfter(resp.Header, now).Sub(now)))
		if until.After(deadline) {
			return resp, nil
		}
		resp.Body.Close()
		hold.Store(&until)
	}
}
