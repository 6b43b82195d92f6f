package haproxy_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/doproxy/doproxy/haproxy"
)

// uploadStart is all that a client sends of its upload.
const uploadStart = "xxxxxxxx"

// upload is a request whose client stops sending when it gets the response.
type upload struct{ method, length, authorization string }

// TestUnfinishedUploadKeepsItsConnectionToItself: an HTTP/2 client can end its stream short of its Content-Length, and HAProxy then takes
// the request for finished. The next visitor shares the client's connection, as behind a CDN.
func TestUnfinishedUploadKeepsItsConnectionToItself(t *testing.T) {
	t.Parallel()
	r, rest := newRejectingRig(t)
	uploads := []upload{
		{http.MethodPost, "6000000", "none"},
		{http.MethodPost, "1000", "none"},
		{http.MethodPost, "6000000", "NTLM abc"},
		{http.MethodPut, "4294967296", "none"},
		{http.MethodGet, "6000000", "none"},
	}
	for protocol, abandon := range map[string]func(*testing.T, net.Conn, upload){"HTTP1": abandonInHTTP1, "HTTP2": abandonInHTTP2} {
		for _, u := range uploads {
			t.Run(fmt.Sprint(protocol, u), func(t *testing.T) {
				conn, err := net.Dial("tcp", r.front)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(time.Minute))

				abandon(t, conn, u)

				if got := <-rest; got != "EOF" {
					t.Errorf("after the upload's start, the application got %q, want EOF", got)
				}
			})
		}
	}
}

// newRejectingRig has an application that rejects an upload and then waits for its rest, as Node.js does. The channel gets the next line
// or error of that connection.
func newRejectingRig(t *testing.T) (*rig, <-chan string) {
	rest := make(chan string, 100)
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/upload" {
			rest <- rejectUpload(w)
		}
	}))
	t.Cleanup(app.Close)
	at := netip.MustParseAddrPort(app.Listener.Addr().String())

	r := newRig(t)
	server := haproxy.Server{Name: "www-1", Address: at.Addr(), Port: at.Port(), Weight: 100}
	r.cfg.Backends = []haproxy.Backend{{Name: "web", Servers: []haproxy.Server{server}}}
	r.start()
	r.apply()
	r.answers("")
	return r, rest
}

func rejectUpload(w http.ResponseWriter) (rest string) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))

	_, _ = buffered.Discard(len(uploadStart))
	fmt.Fprint(conn, "HTTP/1.1 413 Content Too Large\r\nContent-Length: 2\r\n\r\nno")

	line, err := buffered.ReadString('\n')
	if line != "" {
		return line
	}
	if errors.Is(err, syscall.ECONNRESET) {
		return io.EOF.Error()
	}
	return err.Error()
}

func abandonInHTTP1(t *testing.T, conn net.Conn, u upload) {
	const request = "%s /upload HTTP/1.1\r\nHost: example.com\r\nContent-Length: %s\r\nAuthorization: %s\r\n\r\n%s"
	fmt.Fprintf(conn, request, u.method, u.length, u.authorization, uploadStart)

	status, err := bufio.NewReader(conn).ReadString('\n')
	if !strings.Contains(status, "413") {
		t.Fatalf("got %q and error %v, want status 413", status, err)
	}
	_ = conn.Close()
}

func abandonInHTTP2(t *testing.T, conn net.Conn, u upload) {
	const uploader, visitor = 1, 3
	frames := http2.NewFramer(conn, conn)
	frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)

	fmt.Fprint(conn, http2.ClientPreface)
	headers := encodeHeaders(":method", u.method, ":path", "/upload", "content-length", u.length, "authorization", u.authorization)
	err := errors.Join(
		frames.WriteSettings(),
		frames.WriteHeaders(http2.HeadersFrameParam{StreamID: uploader, BlockFragment: headers, EndHeaders: true}),
		frames.WriteData(uploader, false, []byte(uploadStart)),
	)
	if err != nil {
		t.Fatal(err)
	}
	if got := readStatus(frames); got != "413" {
		t.Fatalf("got %s, want status 413", got)
	}

	// A version of HAProxy may close the connection for the short body, which is safe too.
	_ = frames.WriteData(uploader, true, nil)
	headers = encodeHeaders(":method", http.MethodGet, ":path", "/visitor")
	for i := range uint32(3) { // the first may arrive before the upload's connection is idle
		_ = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: visitor + 2*i, BlockFragment: headers, EndHeaders: true, EndStream: true})
		readStatus(frames)
	}
}

func encodeHeaders(pairs ...string) []byte {
	pairs = append([]string{":scheme", "http", ":authority", "example.com"}, pairs...)
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for i := 0; i < len(pairs); i += 2 {
		_ = encoder.WriteField(hpack.HeaderField{Name: pairs[i], Value: pairs[i+1], Sensitive: true})
	}
	return block.Bytes()
}

// readStatus returns the status of the next response, or the connection's error.
func readStatus(frames *http2.Framer) string {
	for {
		frame, err := frames.ReadFrame()
		if err != nil {
			return err.Error()
		}
		if response, ok := frame.(*http2.MetaHeadersFrame); ok {
			return response.PseudoValue("status")
		}
	}
}
