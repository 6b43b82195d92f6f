package https_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// delivery is a set of certificates that a simulated agent gave its HAProxy.
type delivery struct {
	at  time.Time
	all []*haproxy.Certificate
}

// realHAProxy has a driver whose clock follows the deliveries. HAProxy itself ignores the dates of certificates.
type realHAProxy struct {
	driver  *haproxy.Sync
	address string
	offset  atomic.Int64 // of the driver's clock
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startHAProxy(t *testing.T) *realHAProxy {
	t.Helper()
	binary := need.Installed(t, "haproxy")
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix sockets
	check(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	at := func(file string) string { return filepath.Join(dir, file) }

	logger := slog.New(slog.DiscardHandler)
	process, err := haproxy.NewManaged(haproxy.ManagedOptions{
		Binary: binary, ConfigFile: at("haproxy.cfg"), MasterSocket: at("master.sock"), PIDFile: at("pid"), LogFile: at("log"), Logger: logger,
	})
	check(t, err)
	h := &realHAProxy{address: freeport.Address(t)}
	h.driver, err = haproxy.New(haproxy.Options{
		Process: process, Binary: binary, AdminSocket: at("admin.sock"), ConfigFile: at("haproxy.cfg"), Logger: logger,
		Now: func() time.Time { return time.Now().Add(time.Duration(h.offset.Load())) },
	})
	check(t, err)

	done := make(chan error, 1)
	go func() { done <- h.driver.Run(t.Context()) }()
	t.Cleanup(func() {
		err := <-done
		check(t, process.Stop(context.Background()))
		check(t, err)
	})

	h.driver.Apply(haproxy.Config{
		File: at("haproxy.cfg"), Global: haproxy.Global{AdminSocket: at("admin.sock"), MaxConn: 200},
		Binds: []haproxy.Bind{{Address: freeport.Address(t)}}, TLSAddresses: []string{h.address}, HTTPS: &haproxy.HTTPS{},
	}, 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = h.driver.Wait(ctx, func(s haproxy.Status) bool { return s.Applied == 1 })
	check(t, err)
	return h
}

// deliver waits until the driver has tried all certificates.
func (h *realHAProxy) deliver(t *testing.T, d delivery) {
	t.Helper()
	h.offset.Store(int64(time.Until(d.at)))
	tried := make(chan struct{})
	report := sync.OnceFunc(func() { close(tried) })
	h.driver.SetCertificates(d.all, func(map[string]haproxy.CertificateProblem) { report() })
	select {
	case <-tried:
	case <-time.After(time.Minute):
		t.Fatalf("got no report on the certificates, want one: %+v", h.driver.Status())
	}
}

// handshake returns the certificate that a host's clients get.
func (h *realHAProxy) handshake(t *testing.T, host string) *x509.Certificate {
	t.Helper()
	conn, err := tls.Dial("tcp", h.address, &tls.Config{ServerName: host, InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})
	check(t, err)
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}
