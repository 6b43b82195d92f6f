package digitalocean

import (
	"net"
	"net/http"
	"time"
)

// retransmitFor is how long a request is sent again while the network drops it. The kernel would otherwise deliver it when the network
// returns, minutes after it was cancelled, and an old leader's assign could undo its successor's. A handover takes longer than this.
const retransmitFor = 5 * time.Second

// newTransport returns the default of Options.Transport.
func newTransport() *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.DialContext = (&net.Dialer{Timeout: 30 * time.Second, Control: limitRetransmission}).DialContext
	return t
}
