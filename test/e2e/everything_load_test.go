package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

// harm is what a procedure may do to clients. None may present an invalid certificate.
type harm int

const (
	harmless      harm = iota // only a connection through the reserved IP fails, while that moves
	machinesLost              // connections fail
	siteIsOffline             // requests fail
)

// client returns a client that trusts the CA, and reaches every name at an address.
func (ca *hubCA) client(address string) *http.Client {
	roots := x509.NewCertPool()
	text, _ := os.ReadFile(ca.roots) // without it every request fails
	roots.AppendCertsFromPEM(text)
	return &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, to string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(to)
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			return ca.hub.Dial(ctx, network, net.JoinHostPort(address, port))
		},
	}}
}

// visit sends a request to each name by HTTPS, and one through the TCP pool.
func (e *everything) visit(address string) error {
	client := e.ca.client(address)
	for _, url := range []string{"https://" + everythingNames[0], "https://" + everythingNames[1], "http://db:5432"} {
		if err := post(client, url); err != nil {
			return fmt.Errorf("%s at %s: %w", url, address, err)
		}
	}
	return nil
}

// published returns the addresses in the A records of the round robin.
func (e *everything) published() (all []string, err error) {
	records, _, err := e.cloud.API.Domains.RecordsByType(e.t.Context(), "shop.test", "A", nil)
	for _, r := range records {
		all = append(all, r.Data)
	}
	return all, err
}

// startVisitors sends requests to the reserved IP and to every address in DNS, until the returned function is called. That fails the
// test if clients suffered more than they may.
func (e *everything) startVisitors(may harm) (end func()) {
	ctx, stop := context.WithTimeout(e.t.Context(), 10*time.Minute)
	l := &load{t: e.t, stop: stop}
	var busy sync.Map // by address, so that a dead one holds up no other
	send := func(address string) {
		defer busy.Delete(address)
		moves := len(e.cloud.Assigns())
		err := e.visit(address)
		l.sent.Add(1)
		_, isInvalid := errors.AsType[*tls.CertificateVerificationError](err)
		_, isRejected := errors.AsType[refusal](err)
		switch {
		case err == nil:
		case !isInvalid && (may == siteIsOffline || may == machinesLost && !isRejected):
		case !isInvalid && !isRejected && address == e.address && len(e.cloud.Assigns()) > moves:
		default:
			l.fail(node{}, err)
		}
	}
	l.wg.Go(func() {
		for tick := time.Tick(150 * time.Millisecond); ctx.Err() == nil; <-tick {
			addresses, _ := e.published() // after an error the next round has them
			for _, address := range append(addresses, e.address) {
				if _, isBusy := busy.LoadOrStore(address, true); !isBusy {
					l.wg.Go(func() { send(address) })
				}
			}
		}
	})
	return func() {
		e.t.Helper()
		if !e.t.Failed() {
			l.more(4)
		}
		l.end()
	}
}
