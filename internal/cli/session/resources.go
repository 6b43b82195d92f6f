package session

import (
	"context"
	"crypto/rand"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Status returns the cluster status with the given number of recent events.
func (s *Session) Status(events int32) (*doproxyv1.GetStatusResponse, error) {
	return s.GetStatus(s.Ctx, &doproxyv1.GetStatusRequest{Events: events})
}

// Droplets lists the droplets of a pool, or all if parent is empty. It starts over if the inventory changes between pages, because
// indexes must belong to one etag.
func (s *Session) Droplets(parent string) (*doproxyv1.ListDropletsResponse, error) {
	const tries = 5
	for range tries {
		all, whole, err := s.listDropletsOnce(parent)
		if err != nil || whole {
			return all, err
		}
	}
	return nil, status.Errorf(codes.Aborted, "the inventory changed %d times while it was read", tries)
}

func (s *Session) listDropletsOnce(parent string) (all *doproxyv1.ListDropletsResponse, whole bool, err error) {
	req := &doproxyv1.ListDropletsRequest{Parent: parent}
	for {
		page, err := s.ListDroplets(s.Ctx, req)
		if err != nil {
			return nil, false, err
		}
		if all == nil {
			all = page
		} else {
			if page.GetEtag() != all.GetEtag() {
				return nil, false, nil
			}
			all.Droplets = append(all.Droplets, page.GetDroplets()...)
		}
		if req.PageToken = page.GetNextPageToken(); req.PageToken == "" {
			return all, true, nil
		}
	}
}

// Events returns the events of all pages.
func (s *Session) Events(req *doproxyv1.ListEventsRequest, options ...grpc.CallOption) ([]*doproxyv1.Event, error) {
	req.PageSize = api.MaxEventPage
	return AllPages(s, s.ListEvents, req, &req.PageToken, (*doproxyv1.ListEventsResponse).GetEvents, options...)
}

// NewRequestID returns a random idempotency key.
func NewRequestID() string { return rand.Text() }

// Nodes lists all nodes.
func (s *Session) Nodes() ([]*doproxyv1.Node, error) {
	req := &doproxyv1.ListNodesRequest{}
	return AllPages(s, s.ListNodes, req, &req.PageToken, (*doproxyv1.ListNodesResponse).GetNodes)
}

// Pool returns a pool by resource name.
func (s *Session) Pool(name string, secrets bool) (*doproxyv1.Pool, error) {
	return s.GetPool(s.Ctx, &doproxyv1.GetPoolRequest{Name: name, Secrets: secrets})
}

// Pools lists all pools, without their secrets.
func (s *Session) Pools() ([]*doproxyv1.Pool, error) {
	req := &doproxyv1.ListPoolsRequest{}
	return AllPages(s, s.ListPools, req, &req.PageToken, (*doproxyv1.ListPoolsResponse).GetPools)
}

// AllPages collects the items of a paginated method. token points to the page token in req.
func AllPages[Req any, Res interface{ GetNextPageToken() string }, T any](s *Session,
	list func(context.Context, *Req, ...grpc.CallOption) (Res, error),
	req *Req, token *string, items func(Res) []T, options ...grpc.CallOption) (all []T, err error) {
	for {
		page, err := list(s.Ctx, req, options...)
		if err != nil {
			return nil, err
		}
		all = append(all, items(page)...)
		if *token = page.GetNextPageToken(); *token == "" {
			return all, nil
		}
	}
}
