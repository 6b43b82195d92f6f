// Package digitalocean implements cloud.Droplets, cloud.Batches, cloud.ReservedIPs, cloud.DNS
// and cloud.Sizes on DigitalOcean's API v2, through godo.
//
// godo's own retries are off, because they repeat a create whose outcome is unknown.
// Every method sends each of its requests once. Only a list may be read again, when it
// changed while its pages were read, and tagging is retried while a new tag is not found.
package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/loopback"
	"github.com/doproxy/doproxy/inventory"
)

// DefaultBaseURL is that of the public API.
const DefaultBaseURL = "https://api.digitalocean.com/"

// Options are what New needs.
type Options struct {
	// Token returns the API token. It is called for each request, so that the token
	// can be changed while the program runs.
	Token func() (string, error)
	// BaseURL of the API; default DefaultBaseURL. A path in it is kept.
	BaseURL string
	// Cluster is the uid that tags this cluster's droplets.
	Cluster string
	// UserAgent, such as doproxy/1.2.3. Default doproxy.
	UserAgent string
	// Allow are private addresses that droplets may have outside of the range of
	// their VPC.
	Allow []netip.Prefix
	// UserData returns what a template refers to; nil: no template can refer to any.
	UserData func(inventory.UserDataSource) (string, error)
	// Transport sends the requests; default a clone of http.DefaultTransport that gives up on a dead connection.
	Transport http.RoundTripper
	// Budget counts each request and learns the request limit from each answer; nil
	// keeps none. It never holds a request back: the caller checks it first.
	Budget *cloud.Budget
	// OnRequest is called after each request that was sent, from the goroutine that sent it; nil: nobody wants to know.
	OnRequest func(Request)
	// OnStall is called when a request has had no response for two seconds, has failed without one, or has got one that is not the API's.
	// It may be nil, and must not block.
	OnStall func()
	// WaitThrottled is called before a request is sent while the Retry-After of an earlier 429 has not passed. It returns nil once it has
	// waited until that time, and the rejected request is sent again. With nil, a 429 is returned as cloud.ErrThrottled.
	WaitThrottled func(ctx context.Context, until time.Time) error
}

// Request says how one request to the API went.
type Request struct {
	Method   string
	Resource string // the first part of its path, such as "droplets"
	Status   int    // of the answer; 0 if there was none
	Took     time.Duration
}

// Validate names what is missing or impossible.
func (o Options) Validate() error {
	if o.Token == nil {
		return errors.New("digitalocean: no token")
	}
	if !tagPattern.MatchString(o.Cluster) || len(cloud.ClusterTag(o.Cluster)) > maxTag {
		return fmt.Errorf("digitalocean: cluster uid %q cannot be part of a tag: use letters, digits, dashes and underscores", o.Cluster)
	}
	u, err := url.Parse(o.BaseURL)
	if err != nil {
		return fmt.Errorf("digitalocean: base URL: %w", err)
	}
	if o.BaseURL != "" && (u.Scheme != "https" && u.Scheme != "http" || u.Host == "") {
		return fmt.Errorf("digitalocean: base URL %q is not an http or https URL", o.BaseURL)
	}
	return nil
}

// StaticToken always returns token.
func StaticToken(token string) func() (string, error) {
	return func() (string, error) { return token, nil }
}

// Client calls the API for one cluster. It is safe for concurrent use.
type Client struct {
	api       *godo.Client
	cluster   string // its tag
	allow     []netip.Prefix
	simulated bool // the API is on this machine, and so are the droplets
	vpcs      vpcs
	budget    *cloud.Budget // nil: none is kept
	scopes    scopeRecord
	userData  func(inventory.UserDataSource) (string, error)

	newDroplets newResources[int64]
	newRecords  newResources[int64]
	newTags     newResources[string]

	mu     sync.Mutex
	limits Limits
}

var (
	_ cloud.Droplets    = (*Client)(nil)
	_ cloud.ReservedIPs = (*Client)(nil)
	_ cloud.DNS         = (*Client)(nil)
	_ cloud.Sizes       = (*Client)(nil)
	_ cloud.Templates   = (*Client)(nil)
)

// Limits is the token's request limit as the API last reported it.
type Limits struct {
	Limit     int       // requests an hour
	Remaining int       // what is left of Limit
	Reset     time.Time // when the oldest request expires
	At        time.Time // when this was reported
}

// New returns a client. It sends nothing.
func New(o Options) (*Client, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	base := cmp.Or(o.BaseURL, DefaultBaseURL)
	if !strings.HasSuffix(base, "/") {
		base += "/" // without it, joining paths drops the last part of this one
	}
	next := o.Transport
	if next == nil {
		next = newTransport()
	}
	c := &Client{cluster: cloud.ClusterTag(o.Cluster), allow: o.Allow, simulated: onLoopback(base), budget: o.Budget, userData: o.UserData}
	if c.userData == nil {
		c.userData = func(source inventory.UserDataSource) (string, error) {
			return "", fmt.Errorf("no reader is configured for the user data %s", source)
		}
	}
	if o.OnStall != nil {
		next = stallTransport{next, o.OnStall}
	}
	next = &transport{
		next: next, token: o.Token, observe: c.setLimits, budget: o.Budget, scopes: &c.scopes, report: o.OnRequest, onStall: o.OnStall,
	}
	if o.WaitThrottled != nil {
		next = &throttleTransport{next: next, wait: o.WaitThrottled}
	}
	client := &http.Client{
		Transport: next,
		// The API does not redirect, and the token must not go elsewhere.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	var err error
	c.api, err = godo.New(client, godo.SetBaseURL(base), godo.SetUserAgent(cmp.Or(o.UserAgent, "doproxy")))
	if err != nil {
		return nil, fmt.Errorf("digitalocean: %w", err)
	}
	return c, nil
}

// onLoopback reports whether a URL's host is this machine.
func onLoopback(base string) bool {
	u, err := url.Parse(base)
	return err == nil && loopback.IsHost(u.Hostname())
}

// Limits returns the request limit as last reported; it is zero before that.
func (c *Client) Limits() Limits {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.limits
}

func (c *Client) setLimits(l Limits) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.limits = l
}

// Tags may hold letters, numbers, colons, dashes and underscores, up to 255
// characters. Source: DigitalOcean API v2, "tags".
const maxTag = 255

var tagPattern = regexp.MustCompile(`^[a-zA-Z0-9_:-]+$`)

var clusterPrefix, poolPrefix = cloud.ClusterTag(""), cloud.PoolTag("")

// isReservedTag reports whether a tag is one of doproxy's own. The API keeps the capitals
// in which a tag was first written, and compares without regard to them.
func isReservedTag(tag string) bool {
	return hasPrefixFold(tag, clusterPrefix) || hasPrefixFold(tag, poolPrefix) || hasPrefixFold(tag, batchPrefix)
}

func hasPrefixFold(s, prefix string) bool {
	return len(s) >= len(prefix) && strings.EqualFold(s[:len(prefix)], prefix)
}

// ownership reads a droplet's tags: whether it belongs to this cluster, whether it belongs
// to another one, and its pool.
func (c *Client) ownership(tags []string) (ours, others bool, pool string) {
	for _, tag := range tags {
		switch {
		case strings.EqualFold(tag, c.cluster):
			ours = true
		case hasPrefixFold(tag, clusterPrefix):
			others = true
		case hasPrefixFold(tag, poolPrefix):
			if p := strings.ToLower(tag[len(poolPrefix):]); inventory.ValidName(p) == nil {
				pool = p
			}
		}
	}
	return ours, others, pool
}

// releaseOf returns the label in this cluster's release tag, or "".
func (c *Client) releaseOf(tags []string) string {
	prefix := cloud.ReleaseTag(strings.TrimPrefix(c.cluster, clusterPrefix), "")
	for _, tag := range tags {
		if hasPrefixFold(tag, prefix) && len(tag) <= maxTag {
			return tag[len(prefix):]
		}
	}
	return ""
}
