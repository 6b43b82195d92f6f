package routeservice

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

const maxURL = 8192

// Service implements pb.RouteServiceServer.
type Service struct {
	pb.UnimplementedRouteServiceServer

	Store *txn.Store
}

// CheckRoute implements pb.RouteServiceServer.
func (s *Service) CheckRoute(_ context.Context, req *pb.CheckRouteRequest) (*pb.CheckRouteResponse, error) {
	u, err := parseURL(req.GetUrl())
	if err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	return explain(st, u), nil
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
