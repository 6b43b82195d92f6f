package routeservice

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

const (
	maxURL     = 8192
	maxHeaders = 100
)

// Service implements pb.RouteServiceServer.
type Service struct {
	pb.UnimplementedRouteServiceServer

	Store *txn.Store
	// Baseline returns what the clients of some pools have got lately. It is nil if that is unknown.
	Baseline func(ctx context.Context, pools []string) inventory.ShiftBaseline
}

// CheckRoute implements pb.RouteServiceServer.
func (s *Service) CheckRoute(_ context.Context, req *pb.CheckRouteRequest) (*pb.CheckRouteResponse, error) {
	request, err := parseRequest(req)
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	return explain(st, request), nil
}

// parseRequest returns a request as the routing rules see it.
func parseRequest(m *pb.CheckRouteRequest) (*http.Request, error) {
	u, err := parseURL(m.GetUrl())
	if err != nil {
		return nil, err
	}
	req := &http.Request{URL: u, Method: strings.ToUpper(cmp.Or(m.GetMethod(), http.MethodGet)), Header: http.Header{}}
	var v api.Violations
	lines := m.GetHeaders()
	v.Check(httpguts.ValidHeaderFieldName(req.Method), "method", m.GetMethod(), "must be an HTTP method, such as POST")
	v.Check(len(lines) <= maxHeaders, "headers", len(lines), fmt.Sprintf("entries are too many: the limit is %d", maxHeaders))
	for i, line := range lines[:min(maxHeaders, len(lines))] {
		field := fmt.Sprintf("headers[%d]", i)
		name, value, ok := strings.Cut(line, ":")
		v.Check(ok && len(line) <= maxURL && httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(value), field, line,
			fmt.Sprintf(`must look like "Accept: application/json", in at most %d bytes`, maxURL))
		v.Check(!strings.EqualFold(name, "Host"), field, line, "is not used: put the host in the URL")
		req.Header.Add(name, strings.TrimSpace(value))
	}
	return req, v.Err()
}

func parseURL(text string) (*url.URL, error) {
	full := text
	if scheme, _, found := strings.Cut(text, "://"); !found || strings.ContainsAny(scheme, "/?#") {
		full = "https://" + text
	}
	var v api.Violations
	u, err := url.Parse(full)
	if len(text) > maxURL {
		v.Check(false, "url", fmt.Sprintf("%d bytes", len(text)), fmt.Sprintf("is too long: the limit is %d", maxURL))
	} else {
		v.Check(err == nil && u.Hostname() != "" && utf8.ValidString(u.Host) &&
			(u.Scheme == "http" || u.Scheme == "https" || u.Scheme == "tcp" && u.Port() != ""),
			"url", text, "must be a URL such as https://example.com/shop or tcp://example.com:5432")
	}
	return u, v.Err()
}
