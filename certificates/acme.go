package certificates

import (
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/outbound"
)

// pollInterval is the time between two questions for the state of an order, if the authority names none.
const pollInterval = 500 * time.Millisecond

// ACME is an Authority that speaks ACME (RFC 8555), with renewal information (RFC 9773).
type ACME struct {
	UserAgent string

	mu      sync.Mutex
	clients map[string]*acme.Client // by directory and CA: each remembers nonces
}

var _ Authority = (*ACME)(nil)

// client returns the client for an account's authority.
func (a *ACME) client(account Account) (*acme.Client, error) {
	key := account.Directory + " " + account.CA
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.clients[key]; c != nil {
		return c, nil
	}
	security := &tls.Config{MinVersion: tls.VersionTLS12}
	if account.CA != "" {
		security.RootCAs = x509.NewCertPool()
		if !security.RootCAs.AppendCertsFromPEM([]byte(account.CA)) {
			return nil, errors.New("ingress.https.directory_ca has no certificate")
		}
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: security, ForceAttemptHTTP2: true,
		DialContext:         outbound.PreferIPv4(new(net.Dialer).DialContext),
		TLSHandshakeTimeout: 10 * time.Second, ResponseHeaderTimeout: 30 * time.Second, IdleConnTimeout: time.Minute,
	}
	c := &acme.Client{
		Directory: account.Directory, UserAgent: a.UserAgent, PollInterval: pollInterval,
		HTTPClient: &http.Client{Transport: noteErrors{transport}},
	}
	if a.clients == nil {
		a.clients = map[string]*acme.Client{}
	}
	a.clients[key] = c
	return c, nil
}

func (a Account) acme() acme.Account {
	account := acme.Account{PrivateKey: a.Key, Location: a.URL, TermsOfServiceAgreed: true}
	if a.Email != "" {
		account.Contact = []string{"mailto:" + a.Email}
	}
	return account
}

// Order implements Authority.
func (a *ACME) Order(ctx context.Context, account Account, name, profile, replaces string) (string, error) {
	return call(ctx, a, account, func(ctx context.Context, c *acme.Client) (string, error) {
		order := acme.Order{Identifiers: []acme.Identifier{{Type: "dns", Value: name}}, Profile: profile}
		directory, err := c.GetDirectory(ctx)
		if err != nil {
			return "", err
		}
		if profile != "" {
			if err := checkProfile(directory, profile); err != nil {
				return "", err
			}
		}
		if leaf, err := leafOf(replaces); err == nil && directory.RenewalInfo != "" {
			order.Replaces, _ = acme.ARIUniqueIdentifier(leaf)
		}
		made, err := c.NewOrder(ctx, account.acme(), order)
		if _, refused := problemOf(err); refused && order.Replaces != "" && !isLimited(err) {
			// It may have been replaced already, or is of another account: that is no reason to have none.
			order.Replaces = ""
			made, err = c.NewOrder(ctx, account.acme(), order)
		}
		return made.Location, err
	})
}

func checkProfile(directory acme.Directory, profile string) error {
	if directory.Meta != nil {
		if _, known := directory.Meta.Profiles[profile]; known {
			return nil
		}
	}
	return &RefusedError{Message: "the CA offers no profile " + profile + ": change ingress.https.profile"}
}

// Proof implements Authority.
func (a *ACME) Proof(ctx context.Context, account Account, order string) (string, error) {
	return call(ctx, a, account, func(ctx context.Context, c *acme.Client) (string, error) {
		o, err := c.GetOrder(ctx, account.acme(), acme.Order{Location: order})
		if err != nil {
			return "", err
		}
		for _, at := range o.Authorizations {
			authorization, err := c.GetAuthorization(ctx, account.acme(), at)
			if err != nil {
				return "", err
			}
			if challenge := challengeOf(authorization, true); challenge != nil {
				return challenge.DNS01KeyAuthorization(), nil
			}
			if authorization.Status == acme.StatusValid { // the CA reuses an HTTP-01 validation, and will not read the record
				return "already-validated", nil
			}
		}
		return "", &RefusedError{Message: "the CA offers no DNS-01 challenge for the name"}
	})
}

// Finish implements Authority.
func (a *ACME) Finish(ctx context.Context, account Account, order, name string, key crypto.Signer) (Issued, error) {
	return call(ctx, a, account, func(ctx context.Context, c *acme.Client) (issued Issued, err error) {
		o := acme.Order{Location: order}
		for {
			if o, err = c.GetOrder(ctx, account.acme(), o); err != nil {
				return issued, err
			}
			o.Location = order
			switch o.Status {
			case acme.StatusPending:
				err = validate(ctx, c, account.acme(), o, account.ByDNS || strings.HasPrefix(name, "*."))
			case acme.StatusReady:
				err = finalize(ctx, c, account.acme(), o, name, key)
			case acme.StatusValid:
				return download(ctx, c, account.acme(), o.Certificate)
			case acme.StatusInvalid:
				return issued, whyInvalid(ctx, c, account.acme(), o)
			}
			if err != nil {
				return issued, err
			}
			if err := timing.Sleep(ctx, pollInterval/2); err != nil {
				return issued, err
			}
		}
	})
}

// validate has the authority look at what proves the names of an order, and waits for what it finds.
func validate(ctx context.Context, c *acme.Client, account acme.Account, o acme.Order, byDNS bool) error {
	for _, at := range o.Authorizations {
		authorization, err := c.GetAuthorization(ctx, account, at)
		if err != nil {
			return err
		}
		if authorization.Status != acme.StatusPending {
			continue
		}
		challenge := challengeOf(authorization, byDNS)
		if challenge == nil {
			return &RefusedError{Message: "the CA offers no HTTP-01 or DNS-01 challenge for the name"}
		}
		if challenge.Status == acme.StatusPending {
			if _, err := c.InitiateChallenge(ctx, account, *challenge); err != nil {
				return err
			}
		}
		if _, err := c.PollAuthorization(ctx, account, authorization); err != nil {
			return err
		}
	}
	return nil
}

func challengeOf(a acme.Authorization, byDNS bool) *acme.Challenge {
	kind := acme.ChallengeTypeHTTP01
	if byDNS {
		kind = acme.ChallengeTypeDNS01
	}
	return lists.Find(a.Challenges, func(c acme.Challenge) bool { return c.Type == kind })
}

func finalize(ctx context.Context, c *acme.Client, account acme.Account, o acme.Order, name string, key crypto.Signer) error {
	request, err := acmez.NewCSR(key, []string{name})
	if err != nil {
		return err
	}
	_, err = c.FinalizeOrder(ctx, account, o, request.Raw)
	return err
}

// whyInvalid returns why the authority gave an order up.
func whyInvalid(ctx context.Context, c *acme.Client, account acme.Account, o acme.Order) error {
	for _, at := range o.Authorizations {
		authorization, err := c.GetAuthorization(ctx, account, at)
		if err != nil {
			continue // the order's own reason has to do
		}
		for _, challenge := range authorization.Challenges {
			if challenge.Error != nil {
				return *challenge.Error
			}
		}
	}
	if o.Error != nil {
		return *o.Error
	}
	return &RefusedError{Message: "the CA marked the order invalid without a reason"}
}

// download returns the certificate of an order, by the chain that the authority prefers.
func download(ctx context.Context, c *acme.Client, account acme.Account, at string) (Issued, error) {
	chains, err := c.GetCertificateChain(ctx, account, at)
	if err != nil {
		return Issued{}, err
	}
	leaf, err := leafOf(string(chains[0].ChainPEM))
	if err != nil {
		return Issued{}, fmt.Errorf("the issued certificate: %w", err)
	}
	issued := Issued{Chain: string(chains[0].ChainPEM), Starts: leaf.NotBefore.UTC(), Ends: leaf.NotAfter.UTC()}
	if info := chains[0].RenewalInfo; info != nil && info.HasWindow() {
		issued.Window = Window{info.SuggestedWindow.Start.UTC(), info.SuggestedWindow.End.UTC()}
	}
	return issued, nil
}

// RenewalWindow implements Authority.
func (a *ACME) RenewalWindow(ctx context.Context, account Account, chain string) (Window, error) {
	return call(ctx, a, account, func(ctx context.Context, c *acme.Client) (Window, error) {
		leaf, err := leafOf(chain)
		if err != nil {
			return Window{}, err
		}
		info, err := c.GetRenewalInfo(ctx, leaf)
		if errors.Is(err, acme.ErrUnsupported) {
			return Window{}, nil
		}
		return Window{info.SuggestedWindow.Start.UTC(), info.SuggestedWindow.End.UTC()}, err
	})
}

// leafOf returns the first certificate of a chain.
func leafOf(chain string) (*x509.Certificate, error) {
	block, _ := pem.Decode([]byte(chain))
	if block == nil || block.Type != "CERTIFICATE" {
		return nil, errors.New("it contains no PEM certificate")
	}
	return x509.ParseCertificate(block.Bytes)
}

// call speaks to the authority of an account, and makes a *RefusedError of what it refuses.
func call[A any](ctx context.Context, a *ACME, account Account, do func(context.Context, *acme.Client) (A, error)) (answer A, err error) {
	client, err := a.client(account)
	if err != nil {
		return answer, &RefusedError{Message: err.Error()}
	}
	var last lastError
	answer, err = do(context.WithValue(ctx, lastErrorKey{}, &last), client)
	problem, isRefused := problemOf(err)
	if !isRefused {
		return answer, err
	}
	refused := &RefusedError{Message: wordsOf(problem), Limited: isLimited(err), RetryAfter: last.retryAfter,
		NoAccount: problem.Type == acme.ProblemTypeAccountDoesNotExist, isUnauthorized: problem.Type == acme.ProblemTypeUnauthorized}
	refused.isDeactivated = isDeactivation(problem)
	if problem.Status == http.StatusNotFound || problem.Type == acme.ProblemTypeOrderNotReady {
		refused.stale = last.url
	}
	return answer, refused
}

// problemOf returns what the authority said, and whether it refused. Faults of its own, and a nonce that it does not know any more, say
// nothing of what was asked.
func problemOf(err error) (problem acme.Problem, refused bool) {
	if p, ok := errors.AsType[*acme.Problem](err); ok && p != nil {
		problem = *p
	} else if problem, ok = errors.AsType[acme.Problem](err); !ok {
		return problem, false
	}
	isFault := problem.Status >= http.StatusInternalServerError && problem.Status != http.StatusServiceUnavailable ||
		problem.Type == acme.ProblemTypeServerInternal || problem.Type == acme.ProblemTypeBadNonce
	return problem, !isFault
}

func isLimited(err error) bool {
	problem, _ := problemOf(err)
	return problem.Status == http.StatusTooManyRequests || problem.Status == http.StatusServiceUnavailable ||
		problem.Type == acme.ProblemTypeRateLimited
}

func wordsOf(p acme.Problem) string {
	words := []string{p.Detail}
	for _, sub := range p.Subproblems {
		words = append(words, sub.Detail)
	}
	if text := strings.Join(slices.DeleteFunc(words, func(s string) bool { return s == "" }), "; "); text != "" {
		return text
	}
	return strings.TrimPrefix(p.Type, acme.ProblemTypeNamespace)
}

// lastError is what the ACME client does not return of the last error response.
type lastError struct {
	url        string
	retryAfter time.Duration
}

// lastErrorKey is that of the *lastError in a context, which noteErrors fills in.
type lastErrorKey struct{}

type noteErrors struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t noteErrors) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return answer, err
	}
	if last, ok := r.Context().Value(lastErrorKey{}).(*lastError); ok && answer.StatusCode >= http.StatusBadRequest {
		*last = lastError{r.URL.String(), retryAfter(answer.Header.Get("Retry-After"), time.Now())}
	}
	return answer, nil
}

// retryAfter reads the header of that name, which has seconds or a date.
func retryAfter(header string, now time.Time) time.Duration {
	if seconds, err := strconv.Atoi(header); err == nil {
		return max(0, time.Duration(seconds)*time.Second)
	}
	if at, err := http.ParseTime(header); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}
