package digitalocean

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"testing"

	"golang.org/x/sys/unix"
)

// TestRetransmissionIsLimited reads the option from the connection of a real call. Dropping packets would take root.
func TestRetransmissionIsLimited(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	client, err := New(Options{BaseURL: server.URL, Token: StaticToken("secret"), Cluster: "test"})
	if err != nil {
		t.Fatal(err)
	}

	var got int
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		raw, err := info.Conn.(*net.TCPConn).SyscallConn()
		if err == nil {
			var readErr error
			err = raw.Control(func(fd uintptr) { got, readErr = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT) })
			err = errors.Join(err, readErr)
		}
		if err != nil {
			t.Error(err)
		}
	}}
	_, _ = client.Get(httptrace.WithClientTrace(context.Background(), trace), 1) // it is not found
	if want := int(retransmitFor.Milliseconds()); got != want {
		t.Errorf("got a TCP_USER_TIMEOUT of %d ms, want %d", got, want)
	}
}
