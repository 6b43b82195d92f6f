// Package container turns a template's container into user data, and queries the status units of the resulting droplets.
package container

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
)

const (
	requestTimeout = 5 * time.Second
	connectTimeout = 500 * time.Millisecond // packets are lost while podman sets up the network
	maxResponse    = 4 << 20
)

// TokenFix is the remedy for droplets that are older than the cluster's hash key.
const TokenFix = "restore a backup made with --secrets, or replace the pool's droplets with `doproxy rollout restart POOL`"

// Errors that a unit responds with. After any other error, an action's outcome is unknown.
var (
	ErrUnauthorized = errors.New("it rejects this cluster's token: " + TokenFix)
	ErrNotWaiting   = errors.New("it is not waiting for a release command")
	ErrNotFound     = errors.New("it does not know the request")
)

// Token returns the secret that a pool's units require. Its key differs from that of Meta.HashSecret, whose results API clients see.
func Token(meta *inventory.Meta, pool string) string {
	if meta == nil || meta.HashKey == "" {
		return ""
	}
	mac := hmac.New(sha256.New, []byte("status unit "+meta.HashKey))
	mac.Write([]byte(pool))
	return hex.EncodeToString(mac.Sum(nil))
}

// Target is one droplet's unit.
type Target struct {
	Address netip.Addr
	Token   string
	// CommandKey is sent only with one-off commands.
	CommandKey string
}

// TargetOf returns the unit of a droplet. Its address is invalid until the cloud has assigned one.
func TargetOf(st *inventory.State, d *inventory.Droplet) Target {
	return Target{Address: d.PrivateIPv4, Token: Token(st.Meta, d.Pool), CommandKey: d.TemplateHash}
}

// SharesAddress reports whether a request could reach another droplet, which got the address after this one was deleted.
func SharesAddress(st *inventory.State, d *inventory.Droplet) bool {
	return slices.ContainsFunc(st.PoolDroplets(d.Pool), func(other *inventory.Droplet) bool {
		return other.PrivateIPv4 == d.PrivateIPv4 && other.Created.After(d.Created)
	})
}

// Client queries status units. It keeps no connections, and each call ends within five seconds. The zero value uses the network.
type Client struct {
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Status returns the state of a droplet's container.
func (c Client) Status(ctx context.Context, t Target) (unit.Status, error) {
	return call[unit.Status](ctx, c, t, http.MethodGet, unit.StatusPath)
}

// Do requests an action, and returns the status after it began.
func (c Client) Do(ctx context.Context, t Target, action unit.Action) (unit.Status, error) {
	return call[unit.Status](ctx, c, t, http.MethodPost, string(action))
}

// Job returns the state of a job's run. With start, it first starts the run, unless that has happened before.
func (c Client) Job(ctx context.Context, t Target, name, run string, start bool) (unit.JobStatus, error) {
	method := http.MethodGet
	if start {
		method = http.MethodPost
	}
	return call[unit.JobStatus](ctx, c, t, method, unit.JobPath+"?"+url.Values{"name": {name}, "run": {run}}.Encode())
}

// Command starts, stops or only queries a one-off command, and returns its state. The error is ErrNotFound if the unit is too old, or
// has another key.
func (c Client) Command(ctx context.Context, t Target, run string, request unit.CommandRequest) (unit.JobStatus, error) {
	body, _ := json.Marshal(request) // strings and numbers cannot fail
	query := url.Values{"run": {run}, "key": {t.CommandKey}}
	return send[unit.JobStatus](ctx, c, t, http.MethodPost, unit.CommandPath+"?"+query.Encode(), body)
}

// IsListening reports whether a droplet's application accepts connections.
func (c Client) IsListening(ctx context.Context, t Target, port uint16) bool {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	dial := c.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	conn, err := dial(ctx, "tcp", netip.AddrPortFrom(t.Address, port).String())
	return err == nil && conn.Close() == nil
}

// Tail returns the last lines of a log. With zero lines, it returns only the cursor.
func (c Client) Tail(ctx context.Context, t Target, source unit.Source, lines int) (unit.LogPage, error) {
	query := url.Values{"source": {string(source)}, "tail": {strconv.Itoa(lines)}}
	return call[unit.LogPage](ctx, c, t, http.MethodGet, unit.LogsPath+"?"+query.Encode())
}

// After returns the lines that follow a cursor. It does not wait for new ones.
func (c Client) After(ctx context.Context, t Target, source unit.Source, cursor string) (unit.LogPage, error) {
	query := url.Values{"source": {string(source)}, "after": {cursor}}
	return call[unit.LogPage](ctx, c, t, http.MethodGet, unit.LogsPath+"?"+query.Encode())
}

func call[T any](ctx context.Context, c Client, t Target, method, path string) (T, error) {
	return send[T](ctx, c, t, method, path, nil)
}

func send[T any](ctx context.Context, c Client, t Target, method, path string, body []byte) (result T, err error) {
	if !t.Address.IsValid() {
		return result, errors.New("the droplet has no private address yet")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	address := netip.AddrPortFrom(t.Address, unit.Port).String()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, bytes.NewReader(body))
	if err != nil {
		return result, err
	}
	request.Header.Set("Authorization", "Bearer "+t.Token)
	// A bare transport uses no proxy and follows no redirect.
	response, err := (&http.Transport{DialContext: c.Dial, DisableKeepAlives: true}).RoundTrip(request)
	if err == nil {
		defer response.Body.Close()
		err = decode(response, &result)
	}
	if err != nil {
		return result, fmt.Errorf("status unit at %s: %w", address, err)
	}
	return result, nil
}

func decode(response *http.Response, result any) error {
	switch response.StatusCode {
	case http.StatusOK:
		return json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(result)
	case http.StatusUnauthorized:
		return ErrUnauthorized
	case http.StatusNotFound:
		return ErrNotFound
	case http.StatusConflict:
		return ErrNotWaiting
	}
	return fmt.Errorf("unexpected HTTP status %d", response.StatusCode)
}
