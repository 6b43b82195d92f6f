package registry

import (
	"net"
	"net/http"

	"github.com/doproxy/doproxy/internal/remote/outbound"
)

var defaultTransport http.RoundTripper = NewTransport((&net.Dialer{Timeout: Timeout}).DialContext)

// NewTransport returns a transport that prefers IPv4.
func NewTransport(dial outbound.Dial) *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = outbound.PreferIPv4(dial)
	return t
}
