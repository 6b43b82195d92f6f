package certificates

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
)

const (
	// askTimeout bounds the question to one address. Authorities wait about as long.
	askTimeout = 10 * time.Second
	// maxAddresses bounds how many addresses of a name are asked.
	maxAddresses = 16
	maxRedirects = 10
	maxAnswer    = 1 << 10
)

// Question is whether a name leads to the load balancers.
type Question struct {
	Name       string
	Port       string // of HTTP
	Thumbprint string // of the account, with which they answer
	// Own are addresses of the cluster.
	Own []netip.Addr
}

// Locator finds out where names lead.
type Locator interface {
	// Locate returns why a name does not lead to the load balancers, or nil.
	Locate(ctx context.Context, q Question) error
	// AwaitText waits until a domain's name servers have a TXT record, or until ctx ends.
	AwaitText(ctx context.Context, domain, name, text string)
}

// Network is a Locator that asks as an authority does.
type Network struct {
	// NameServer is the DNS server to ask, as host:port; empty asks those of the machine.
	NameServer string
}

var _ Locator = Network{}

func (n Network) resolver(server string) *net.Resolver {
	if server == "" {
		return net.DefaultResolver
	}
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server)
	}}
}

// Locate implements Locator. It asks each address of the name for what an authority would ask for. One that gives another answer is
// enough for no: the authority may come by that one. One that does not answer may be a load balancer that is down.
func (n Network) Locate(ctx context.Context, q Question) error {
	found, err := n.resolver(n.NameServer).LookupNetIP(ctx, "ip", q.Name+".")
	if err != nil || len(found) == 0 {
		if dns, ok := errors.AsType[*net.DNSError](err); ok && !dns.IsNotFound {
			return fmt.Errorf("%w: %s", errLookup, dns.Err)
		}
		return errors.New("it has no A or AAAA record")
	}
	for i := range found {
		found[i] = found[i].Unmap()
	}
	slices.SortFunc(found, netip.Addr.Compare)
	found = slices.Compact(found)
	hasOwn := slices.ContainsFunc(found, func(a netip.Addr) bool { return slices.Contains(q.Own, a) })
	found = found[:min(len(found), maxAddresses)]
	answers := make([]error, len(found))
	var asked sync.WaitGroup
	for i, a := range found {
		asked.Go(func() { answers[i] = n.ask(ctx, q, a) })
	}
	asked.Wait()

	err = judgeAnswers(q, found, answers)
	if isReached := hasOwn || slices.Contains(answers, nil); err != nil && isReached {
		return partlyHereError{err}
	}
	return err
}

// Resolve returns the addresses of a name. It sends nothing to them.
func (n Network) Resolve(ctx context.Context, name string) ([]netip.Addr, error) {
	return n.resolver(n.NameServer).LookupNetIP(ctx, "ip", name+".")
}

// errLookup means that the addresses of a name are unknown.
var errLookup = errors.New("the DNS lookup failed")

// partlyHereError says why a name cannot be validated, although one of its addresses is the cluster's or routes to it.
type partlyHereError struct{ error }

func (e partlyHereError) Unwrap() error { return e.error }

// otherServerError means that one of a name's addresses responds to a challenge itself.
type otherServerError struct {
	address  netip.Addr
	response *wrongAnswerError
}

func (e otherServerError) Error() string {
	return fmt.Sprintf("it resolves to %s, which responds with %v", e.address, e.response)
}

// judgeAnswers returns why a CA could not validate a name whose addresses have given these answers, or nil.
func judgeAnswers(q Question, found []netip.Addr, answers []error) error {
	var silent []string
	mayAnswer := false // others than this machine
	for i, a := range found {
		switch wrong, isWrong := errors.AsType[*wrongAnswerError](answers[i]); {
		case isWrong:
			return otherServerError{a, wrong}
		case answers[i] != nil:
			silent = append(silent, a.String())
			// A machine may be unable to reach an address of its own. If it is refused, nobody listens there.
			mayAnswer = mayAnswer || slices.Contains(q.Own, a) && !errors.Is(answers[i], syscall.ECONNREFUSED)
		}
	}
	if len(silent) == len(found) && !mayAnswer {
		return errors.New("it resolves to " + strings.Join(silent, ", ") + ", which is not responding: " + reasonOf(answers[0]))
	}
	return nil
}

func reasonOf(err error) string {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		err = e.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out"
	}
	return err.Error()
}

// wrongAnswerError is an answer that no load balancer of the cluster gives. It names no content: who may set a pool's hosts is not to
// read through the leader what others do not see.
type wrongAnswerError struct{ text string }

func (e *wrongAnswerError) Error() string { return e.text }

// ask asks one address of a name, and follows redirects, as authorities do.
func (n Network) ask(ctx context.Context, q Question, a netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	dialer := net.Dialer{Resolver: n.resolver(n.NameServer), Control: refuseLinkLocal}
	transport := &http.Transport{
		DisableKeepAlives: true,
		// An authority does not mind either: there is no certificate yet.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // G402: the answer proves who answers
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			host, port, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			if strings.EqualFold(host, q.Name) {
				return dialer.DialContext(ctx, network, net.JoinHostPort(a.String(), port))
			}
			return dialer.DialContext(ctx, network, address)
		},
	}
	client := http.Client{Transport: transport, CheckRedirect: func(r *http.Request, before []*http.Request) error {
		if port := r.URL.Port(); len(before) > maxRedirects || port != "" && port != "80" && port != "443" && port != q.Port ||
			!strings.EqualFold(r.URL.Hostname(), q.Name) && !isPublicName(r.URL.Hostname()) {
			return &wrongAnswerError{"a redirect that CAs do not follow"}
		}
		return nil
	}}
	token := rand.Text()
	at := url.URL{Scheme: "http", Host: q.Name, Path: "/.well-known/acme-challenge/" + token}
	if q.Port != "80" {
		at.Host = net.JoinHostPort(q.Name, q.Port)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return err
	}
	answer, err := client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return err
	}
	if strings.TrimSpace(string(body)) != token+"."+q.Thumbprint {
		return &wrongAnswerError{strconv.Itoa(answer.StatusCode) + " and is not a load balancer of this cluster"}
	}
	return nil
}

// refuseLinkLocal keeps names from leading the leader to services that only its own machine may ask, such as the cloud's metadata.
func refuseLinkLocal(_, address string, _ syscall.RawConn) error {
	if a, err := netip.ParseAddrPort(address); err != nil || a.Addr().Unmap().IsLinkLocalUnicast() {
		return errors.New("it is not a public address")
	}
	return nil
}

// isPublicName says whether a redirect may go to a host: an address would lead anywhere in the private network.
func isPublicName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && strings.Contains(host, ".")
}

// AwaitText implements Locator. It asks the domain's own servers: others would remember for long that the record is not there yet.
func (n Network) AwaitText(ctx context.Context, domain, name, text string) {
	servers := []string{n.NameServer}
	if n.NameServer == "" {
		found, err := net.DefaultResolver.LookupNS(ctx, domain+".")
		if err != nil {
			return // the authority will say it
		}
		servers = nil
		for _, server := range found {
			servers = append(servers, net.JoinHostPort(strings.TrimSuffix(server.Host, "."), "53"))
		}
	}
	for _, server := range servers {
		for {
			found, err := n.resolver(server).LookupTXT(ctx, name+".")
			if err == nil && slices.Contains(found, text) {
				break
			}
			if timing.Sleep(ctx, time.Second) != nil {
				return
			}
		}
	}
}
