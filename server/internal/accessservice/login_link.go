package accessservice

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/access"
)

const (
	pageLinkLife = 5 * time.Minute
	maxPageLinks = 100 // unused links; the oldest is dropped
)

// pageLinks holds the web UI's single-use login links. They are in memory, so each is valid only on this node.
type pageLinks struct {
	mu   sync.Mutex
	open []pageLink // the oldest first
}

type pageLink struct {
	code     string
	identity auth.Identity
	expires  time.Time
}

func (l *pageLinks) add(link pageLink) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = append(l.open, link)
	l.open = l.open[max(0, len(l.open)-maxPageLinks):]
}

// redeem invalidates a link and returns its creator.
func (l *pageLinks) redeem(code string, now time.Time) (identity auth.Identity, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = slices.DeleteFunc(l.open, func(link pageLink) bool {
		if link.code != code {
			return !now.Before(link.expires)
		}
		identity, ok = link.identity, now.Before(link.expires)
		return true
	})
	return identity, ok
}

// CreatePageLink implements pb.AccessServiceServer.
func (s *Service) CreatePageLink(ctx context.Context, _ *pb.CreatePageLinkRequest) (*pb.CreatePageLinkResponse, error) {
	if s.PageURL == "" {
		return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonNoPage, Subject: "api.http",
			Message: "the web UI is disabled on this node: set api.http in its doproxy.yml, or use another node"}
	}
	link := pageLink{code: rand.Text(), identity: auth.FromContext(ctx), expires: time.Now().Add(pageLinkLife)}
	s.pageLinks.add(link)
	return &pb.CreatePageLinkResponse{Url: s.PageURL + "/login?code=" + link.code, ExpireTime: timestamppb.New(link.expires)}, nil
}

// OpenPageLink redeems a single-use login link, and returns a session for its creator.
func (s *Service) OpenPageLink(r *http.Request, code string) (*access.Session, error) {
	identity, ok := s.pageLinks.redeem(code, time.Now())
	if !ok {
		return nil, &api.Error{Code: codes.Unauthenticated, Reason: api.ReasonUnauthenticated,
			Message: "this link was already used or is older than five minutes: create a new one with `doproxy ui`"}
	}
	return s.Guard.NewSession(identity.From(r.RemoteAddr)), nil
}
