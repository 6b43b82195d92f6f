package config

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/doproxy/doproxy/internal/model/grpchealth"
	"github.com/doproxy/doproxy/inventory"
)

// protocolOptions returns the server keywords for the TLS and HTTP version of requests and of health checks. isRaw means that
// the backend has grpcCheckRules, with which HAProxy rejects "check-proto".
func (b *Backend) protocolOptions(isRaw bool) string {
	checksTLS := b.TLS != nil && !b.Options.HealthPlaintext
	options := b.TLS.serverOptions(checksTLS)
	switch {
	case b.HTTP2 && b.TLS != nil:
		options += " alpn h2,http/1.1"
	case b.HTTP2:
		options += " proto h2"
	}
	switch checksHTTP2 := b.ChecksHTTP2(); {
	case checksHTTP2 && checksTLS:
		options += " check-alpn h2,http/1.1"
	case b.HTTP2 && checksTLS:
		options += " check-alpn http/1.1"
	case isRaw:
	case checksHTTP2:
		options += " check-proto h2"
	case b.HTTP2:
		options += " check-proto h1"
	}
	return options
}

// checksAsHTTPS reports whether health checks tell the application that the client uses HTTPS, as the requests of clients do.
func (b *Backend) checksAsHTTPS(hasTLS bool) bool {
	expectsRedirect := !b.IsHealthy(http.StatusOK) && slices.ContainsFunc([]int{301, 302, 307, 308}, b.IsHealthy)
	if !b.ChecksAsClient || expectsRedirect {
		return false
	}
	for name, value := range b.RequestHeaders {
		if strings.EqualFold(name, "X-Forwarded-Proto") {
			return value == "https"
		}
	}
	return hasTLS || b.HTTPSOnly
}

// ChecksHTTP2 reports whether health checks use HTTP/2.
func (b Backend) ChecksHTTP2() bool {
	if b.Options.HealthProtocol == "" {
		return b.HTTP2
	}
	return b.Options.HealthProtocol == inventory.HTTP2 || b.Options.HealthProtocol == inventory.HealthGRPC
}

// hasGRPCCheck reports whether the backend, or a server of a previous template, is checked with grpc.health.v1.
func (b *Backend) hasGRPCCheck() bool {
	for i := range b.Servers {
		if own := b.Servers[i].Own; own != nil && own.HealthCheckProtocol == inventory.HealthGRPC {
			return true
		}
	}
	return b.Options.HealthProtocol == inventory.HealthGRPC
}

// A gRPC check and a plain HTTP/2 check use different streams, so that their responses can be told apart.
const (
	grpcStream = 1
	getStream  = 3
)

// Patterns for the hexadecimal form of a response. An HTTP/2 frame header ends with type, flags and stream (RFC 9113, 4.1).
const (
	http1Version = "485454502F312E"            // "HTTP/1."
	http1Status  = "^" + http1Version + "..20" // the status code follows
	grpcEnd      = "(0105|0001|0300)00000001"  // HEADERS or DATA with END_STREAM, or RST_STREAM
	getHeaders   = "010[45]00000003"
)

// grpcCheckRules returns the lines of a health check with grpc.health.v1, or nil if no server has one. An "http-check" cannot send the
// null bytes of a gRPC message, so these rules exchange raw frames.
//
// A backend has one set of rules. During a rollout to or from gRPC checks, they also send the HTTP check of the other servers. An HTTP/2
// status is compressed, so any response passes a plain HTTP/2 check until that rollout ends.
func (b Backend) grpcCheckRules() []string {
	if !b.hasGRPCCheck() {
		return nil
	}
	perServer := func(value func(Backend) string) string {
		return b.perServer(value(b), func(own *OwnSettings) string { return value(b.For(&Server{Own: own})) })
	}
	serving := fmt.Sprintf("%X", grpchealth.Serving)
	rules := []string{
		"option tcp-check",
		"tcp-check connect default linger proto none",
		"tcp-check send-binary-lf " + perServer(func(b Backend) string { return fmt.Sprintf("%X", b.rawCheckRequest()) }),
		// Waiting for any response first keeps NOT_SERVING from being reported as a timeout.
		"tcp-check expect rbinary " + strings.Join([]string{serving, grpcEnd, getHeaders, http1Status + "......"}, "|"),
	}
	expected := perServer(func(b Backend) string {
		switch {
		case b.Options.HealthProtocol == inventory.HealthGRPC:
			return serving
		case b.ChecksHTTP2():
			return fmt.Sprintf("%08X", getStream)
		}
		return http1Version
	})
	if expected != serving {
		rules = append(rules, fmt.Sprintf("tcp-check expect min-recv 1 rbinary %s|%s|%s(%s)", serving, getHeaders, http1Status, b.healthyCodes()))
	}
	return append(rules, "tcp-check expect min-recv 1 binary-lf "+expected)
}

// healthyCodes returns a pattern for the hexadecimal form of the healthy status codes.
func (b Backend) healthyCodes() string {
	var codes []string
	for status := 100; status < 600; status++ {
		if b.IsHealthy(status) {
			codes = append(codes, fmt.Sprintf("%X", strconv.Itoa(status)))
		}
	}
	return strings.Join(codes, "|")
}

// rawCheckRequest returns all bytes that a health check sends on its connection.
func (b Backend) rawCheckRequest() []byte {
	host, path, scheme := cmp.Or(b.HealthCheckHost, "localhost"), cmp.Or(b.HealthCheckPath, "/"), "http"
	if b.TLS != nil && !b.Options.HealthPlaintext {
		scheme = "https"
	}
	switch {
	case b.Options.HealthProtocol == inventory.HealthGRPC:
		return http2Request(grpcStream, grpchealth.Request(path), ":method", "POST", ":scheme", scheme, ":authority", host,
			":path", grpchealth.Method, "content-type", "application/grpc", "te", "trailers")
	case b.ChecksHTTP2():
		return http2Request(getStream, nil, ":method", "GET", ":scheme", scheme, ":authority", host, ":path", path)
	}
	return []byte("GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n")
}

// http2Request returns a connection preface and one request. headers alternates names and values. Writes to memory do not fail.
func http2Request(stream uint32, body []byte, headers ...string) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for field := range slices.Chunk(headers, 2) {
		_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	out := bytes.NewBufferString(http2.ClientPreface)
	frames := http2.NewFramer(out, nil)
	_ = frames.WriteSettings()
	_ = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndHeaders: true, EndStream: body == nil})
	if body != nil {
		_ = frames.WriteData(stream, true, body)
	}
	return out.Bytes()
}

// checkGRPCRules returns an error if a custom template leaves out a gRPC health check: its HTTP check would take every server down.
func checkGRPCRules(cfg *Config, file []byte) error {
	for i := range cfg.Backends {
		if b := &cfg.Backends[i]; b.hasGRPCCheck() && !bytes.Contains(file, []byte("tcp-check send-binary")) {
			return fmt.Errorf("the template ignores backend.health_protocol \"grpc\" of pool %s: copy the lines for .GRPCCheckRules from "+
				"the built-in template (doproxy generate --default-template)", b.Name)
		}
	}
	return nil
}
