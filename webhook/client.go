package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/remote/outbound"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// sendTimeout bounds one request with its answer.
	sendTimeout = 10 * time.Second
	// maxAnswer is how much of an answer is shown.
	maxAnswer = 300
)

// Client sends events. It is safe for concurrent use.
type Client struct {
	cluster, userAgent string
	http               http.Client
}

// NewClient returns a client for a cluster's events. transport is for tests; nil is the network.
func NewClient(cluster, userAgent string, transport http.RoundTripper) *Client {
	if transport == nil {
		transport = NewTransport()
	}
	return &Client{cluster: cluster, userAgent: userAgent, http: http.Client{
		Transport: transport, Timeout: sendTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// NewTransport returns a transport for URLs in the settings. It connects only to addresses that inventory.CheckReceiver allows.
func NewTransport() *http.Transport {
	dialer := net.Dialer{Control: checkAddress}
	// Without keep-alive: a connection that the receiver has closed meanwhile would look like a lost answer. Without a proxy, whatever
	// the environment says.
	return &http.Transport{DialContext: outbound.PreferIPv4(dialer.DialContext), DisableKeepAlives: true}
}

// checkAddress refuses what a name may lead to and the settings would refuse. The dialer calls it before it connects.
func checkAddress(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return err
	}
	if fix := inventory.CheckReceiver(to.Addr()); fix != "" {
		return fmt.Errorf("%s %s", to.Addr(), fix)
	}
	return nil
}

// Answer is what a receiver said.
type Answer struct {
	Status int    // of HTTP; 0 without an answer
	Text   string // the beginning of its body
	Took   time.Duration
	// RetryAfter is how long the receiver asks the sender to wait, up to an hour; 0 if it does not.
	RetryAfter time.Duration
}

// oldDiscordAPI matches the path of a Discord webhook before version 8, which a URL without a version selects.
var oldDiscordAPI = regexp.MustCompile(`^/api(/v[67])?/webhooks/`)

// retryAfter reads the Retry-After header, which has a date or seconds. Discord's old API counts milliseconds. A receiver of incidents
// is tried again within longestPause, whatever it asks for.
func retryAfter(w *inventory.Webhook, path, value string) time.Duration {
	unit, limit := time.Second, longestSuspension
	if formatOf(w).isChat && oldDiscordAPI.MatchString(path) {
		unit = time.Millisecond
	}
	if w.Incidents != "" {
		limit = longestPause
	}

	if count, err := strconv.ParseFloat(value, 64); err == nil && count > 0 {
		return time.Duration(min(count*float64(unit), float64(limit)))
	}
	if date, err := http.ParseTime(value); err == nil {
		return max(0, min(time.Until(date), limit))
	}
	return 0
}

// Send sends an event once. The error says why the receiver has not taken it, as far as is known, without the webhook's URL.
func (c *Client) Send(ctx context.Context, w *inventory.Webhook, e inventory.Event) (Answer, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.URL, http.NoBody)
	if err != nil {
		return Answer{}, withoutURL(err)
	}
	req.Header.Set("Content-Type", "application/json")
	body, err := formatOf(w).encode(req, c.cluster, w, e)
	if err != nil {
		return Answer{}, err
	}
	req.Body, req.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	secrets := strings.Fields(w.RoutingKey)
	for name, value := range w.Headers {
		req.Header.Set(name, value)
		secrets = append(secrets, strings.Fields(value)...)
	}
	sign(req.Header, w.SigningKey(), e.ID, time.Now(), body)
	return c.do(req, w, secrets...)
}

// Ping requests a heartbeat URL with GET, under the same restrictions as Send.
func (c *Client) Ping(ctx context.Context, target string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, http.NoBody)
	if err != nil {
		return withoutURL(err)
	}
	_, err = c.do(req, &inventory.Webhook{})
	return err
}

func (c *Client) do(req *http.Request, w *inventory.Webhook, secrets ...string) (Answer, error) {
	began := time.Now()
	req.Header.Set("User-Agent", c.userAgent)
	resp, err := c.http.Do(req)
	if err != nil {
		return Answer{Took: time.Since(began)}, withoutURL(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 16<<10)) // more than is shown, so that no secret is cut in half
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(body), "")), " ")
	text = withoutSecrets(text, req.URL, secrets...)
	a := Answer{Status: resp.StatusCode, Text: prose.Truncate(text, maxAnswer), Took: time.Since(began)}
	a.RetryAfter = retryAfter(w, req.URL.Path, resp.Header.Get("Retry-After"))
	switch to := resp.Header.Get("Location"); {
	case a.Status >= 200 && a.Status < 300:
		return a, nil
	case a.Status >= 300 && a.Status < 400 && to != "":
		return a, fmt.Errorf("it responded with %s and a redirect to %s, which is not followed: use the final URL", resp.Status,
			withoutSecrets(to, req.URL, secrets...))
	case a.Text != "":
		return a, fmt.Errorf("it responded with %s: %s", resp.Status, a.Text)
	}
	return a, fmt.Errorf("it responded with %s", resp.Status)
}

// urlPart matches the words of a URL's path and query that are long enough to be a secret.
var urlPart = regexp.MustCompile(`[^/?&=;]{3,}`)

// withoutSecrets hides the path and query of a webhook's URL, and other secrets. Receivers repeat them in redirects and error pages,
// which reach events and logs.
func withoutSecrets(text string, u *url.URL, others ...string) string {
	query, _ := url.QueryUnescape(u.RawQuery) // its raw form is hidden in any case
	parts := urlPart.FindAllString(strings.Join(append([]string{u.Path, u.EscapedPath(), u.RawQuery, query}, others...), "/"), -1)
	slices.SortFunc(parts, func(a, b string) int { return len(b) - len(a) }) // one may contain another
	for _, part := range parts {
		text = strings.ReplaceAll(text, part, "***")
	}
	return text
}

// withoutURL takes off the URL, which may be secret.
func withoutURL(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		if wrapped.Timeout() {
			return fmt.Errorf("no response within %s", sendTimeout)
		}
		return wrapped.Err
	}
	return err
}
