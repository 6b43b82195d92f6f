package haproxy_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// A delivery is what a client got: a status with the whole response, or one of the constants.
type delivery string

const (
	gotPart    delivery = "a part of the response"
	gotShort   delivery = "a part of the response, without an error"
	gotNothing delivery = "a closed connection or stream"
	gotHang    delivery = "no response in time"
	got502     delivery = "502"
)

func (d delivery) isFailure() bool {
	return slices.Contains([]delivery{gotPart, gotShort, gotNothing, gotHang, got502}, d)
}

// hangsAfter is below HAProxy's timeouts, which would turn a hang into a closed connection.
const hangsAfter = 20 * time.Second

// An uploadClient sends requests on one connection, and never repeats one.
type uploadClient interface {
	send(req *http.Request) delivery
	Close() error
}

var uploadProtocols = map[string]func(t testing.TB, address string) uploadClient{"HTTP1": dialHTTP1, "HTTP2": dialHTTP2}

func dialTLS(t testing.TB, address, protocol string) net.Conn {
	conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// http1Client reads the response while it uploads, like a browser, and finishes the upload whatever it reads, like a connection pool.
type http1Client struct {
	net.Conn
	in *bufio.Reader
}

func dialHTTP1(t testing.TB, address string) uploadClient {
	conn := dialTLS(t, address, "http/1.1")
	return http1Client{conn, bufio.NewReader(conn)}
}

func (c http1Client) send(req *http.Request) delivery {
	_ = c.SetDeadline(time.Now().Add(hangsAfter))
	written := make(chan error, 1)
	go func() { written <- req.Write(c.Conn) }()

	res, err := http.ReadResponse(c.in, req)
	got := readDelivery(res, err)
	if errors.Is(<-written, os.ErrDeadlineExceeded) {
		return gotHang
	}
	if err == nil && res.Close {
		c.Close()
	}
	return got
}

type http2Client struct{ *http.ClientConn }

func dialHTTP2(t testing.TB, address string) uploadClient {
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP2(true)
	conn, err := transport.NewClientConn(t.Context(), "https", address)
	if err != nil {
		t.Fatal(err)
	}
	return http2Client{conn}
}

func (c http2Client) send(req *http.Request) delivery {
	ctx, cancel := context.WithTimeout(req.Context(), hangsAfter)
	defer cancel()
	return readDelivery(c.RoundTrip(req.WithContext(ctx)))
}

func readDelivery(res *http.Response, err error) delivery {
	var body []byte
	if err == nil {
		defer res.Body.Close()
		body, err = io.ReadAll(res.Body)
	}

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return gotHang
	case res == nil:
		return gotNothing
	case res.StatusCode == http.StatusBadGateway:
		return got502
	case err != nil:
		return gotPart
	case string(body) == wholeResponse:
		return delivery(fmt.Sprint(res.StatusCode))
	case strings.HasPrefix(wholeResponse, string(body)):
		return gotShort
	}
	return delivery(fmt.Sprintf("%d with the body %q", res.StatusCode, body))
}

// An uploadBody consists of requests, which the application records if it takes a part of it for one.
type uploadBody struct {
	name      string
	size      int
	isChunked bool
}

var uploadBytes = bytes.Repeat([]byte("POST /drop?id=smuggled HTTP/1.1\r\nHost: a\r\n\r\n"), 150_000)

func (b uploadBody) post(ctx context.Context, url string) *http.Request {
	req := must(http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(uploadBytes[:b.size])))
	if b.isChunked {
		req.ContentLength = -1
	}
	return req
}
