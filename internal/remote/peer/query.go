package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const (
	queryTimeout = 2 * time.Second
	// retryTimeout applies to a node that timed out before, so that a dead one does not slow every query.
	retryTimeout = 500 * time.Millisecond
	maxRequest   = 1 << 20
	maxResponse  = 32 << 20
)

// ErrRejected means that the other node runs, and has no member record with this node's key.
var ErrRejected = errors.New("the other node does not know this node's key")

// Result is one node's response to a query, or the reason why it has none.
type Result[T any] struct {
	Node  string
	Value T
	Err   error
}

// Query sends a request to all members concurrently, including this node, and returns their results sorted by name.
type Query[Request, Response any] func(context.Context, Request) []Result[Response]

// Register makes this node respond to a query, and returns the function that sends it. Versions run side by side, so the name and the
// JSON members of both types are permanent.
func Register[Request, Response any](n *Network, name string, respond func(context.Context, Request) (Response, error),
) Query[Request, Response] {
	n.mux.HandleFunc("POST /"+name, func(w http.ResponseWriter, r *http.Request) {
		var request Request
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&request); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		response, err := respond(r.Context(), request)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(response)
	})
	return func(ctx context.Context, request Request) []Result[Response] {
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		others := slices.DeleteFunc(slices.Collect(n.o.State().Members.Values()), func(m *inventory.Member) bool { return m.Name == n.o.Node })
		results := make([]Result[Response], len(others)+1)
		var calls sync.WaitGroup
		for i, member := range others {
			results[i].Node = member.Name
			calls.Go(func() { results[i].Err = n.call(ctx, member, name, request, &results[i].Value) })
		}
		own, err := respond(ctx, request)
		calls.Wait()
		results[len(others)] = Result[Response]{n.o.Node, own, err}
		slices.SortFunc(results, func(a, b Result[Response]) int { return strings.Compare(a.Node, b.Node) })
		return results
	}
}

func (n *Network) call(ctx context.Context, member *inventory.Member, name string, request, response any) error {
	if _, isFailing := n.failing.Load(member.Name); isFailing {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, retryTimeout)
		defer cancel()
	}
	err := n.post(ctx, "https://"+member.Name+"/"+name, request, response)
	if errors.Is(err, context.DeadlineExceeded) {
		n.failing.Store(member.Name, true)
		return fmt.Errorf("no response from %s: the node is down, or a firewall blocks the port", member.PeerAddress)
	}
	n.failing.Delete(member.Name)
	return err
}

func (n *Network) post(ctx context.Context, url string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header["Idempotency-Key"] = nil // net/http then retries on a connection that the peer has closed
	resp, err := n.transport.RoundTrip(req)
	if isAlert(err) {
		return fmt.Errorf("%w: %w", ErrRejected, err)
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse)); err != nil {
		return err
	}
	if resp.StatusCode == http.StatusForbidden {
		return ErrRejected
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%.300s", bytes.TrimSpace(body))
	}
	return json.Unmarshal(body, response)
}

// isAlert reports whether the other side has ended a connection with a TLS alert, for which crypto/tls exports no type.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}
