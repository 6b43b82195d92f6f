package client

import (
	"context"
	"crypto/tls"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/internal/model/loopback"
	"github.com/doproxy/doproxy/inventory/secret"
)

// bearer is a token of the API, by which gRPC's credentials.PerRPCCredentials say who
// calls. It shows itself to nobody who prints it.
type bearer string

func (bearer) String() string   { return "(a token)" }
func (bearer) GoString() string { return "(a token)" }

// GetRequestMetadata returns the header that each call carries.
func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

// RequireTransportSecurity is false: checkTransport has seen to it.
func (bearer) RequireTransportSecurity() bool { return false }

// longestToken is how many bytes of a file are read that may hold one.
const longestToken = 4 << 10

var tokenPattern = regexp.MustCompile(`^[A-Za-z0-9._~+/=-]+$`) // RFC 6750, b64token

// credentials returns what proves who calls, and what the nodes are recognised by: nil is without TLS.
func (c *Connection) credentials() (token bearer, secure *tls.Config, err error) {
	if err = c.checkTransport(); err == nil {
		token, err = c.bearer()
	}
	if err == nil {
		secure, err = c.tlsConfig()
	}
	return token, secure, err
}

// bearer reads the token that calls carry; empty without one. What is none of
// doproxy's own is sent to nobody.
func (c *Connection) bearer() (bearer, error) {
	text, name := c.Token.Value, c.Token.From
	if text == "" && c.TokenFile.Value != "" {
		name = c.TokenSource()
		f, err := os.Open(c.TokenFile.Value)
		if err != nil {
			return "", invalid("%s: %w", c.TokenFile.From, err)
		}
		defer f.Close()
		data, err := io.ReadAll(io.LimitReader(f, longestToken))
		if err != nil {
			return "", invalid("%s: %w", c.TokenFile.From, err)
		}
		if text = secret.TokenIn(data); text == "" {
			return "", invalid("%s is empty", name)
		}
	}
	const howTo = "ask an admin to create one: `doproxy token create`"
	var f *Error
	switch {
	case text == "", strings.HasPrefix(text, secret.APIToken) && tokenPattern.MatchString(text):
		return bearer(text), nil
	case secret.IsOfDigitalOcean(text):
		f = invalid("%s contains a DigitalOcean token, not a doproxy API token", name)
		f.Advice = []string{"only agents use the DigitalOcean token: set token_file in their doproxy.yml, or DOPROXY_TOKEN"}
	case strings.HasPrefix(text, secret.JoinToken):
		f = invalid("%s contains a join token, not an API token", name)
	default:
		f = invalid("%s does not contain a doproxy API token, which starts with %s", name, secret.APIToken)
	}
	f.Advice = append(f.Advice, howTo)
	return "", f
}

// checkTransport refuses to send a token where others could read it on its way.
func (c *Connection) checkTransport() error {
	if c.TokenSource() == "" || c.UsesTLS() {
		return nil
	}
	for _, t := range c.targets {
		if t.isRemote() && !loopback.IsHost(t.host) {
			f := invalid("the token from %s is not sent to %s without TLS: it could be intercepted", c.TokenSource(), t)
			f.Advice = []string{"add --ca-file with the node's CA certificate, or --tls if the system trusts that CA"}
			return f
		}
	}
	return nil
}

func (t target) isRemote() bool { return t.network == "tcp" }
