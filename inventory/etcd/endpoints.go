package etcd

import (
	"slices"

	"google.golang.org/grpc"
)

// endpoint is a connection to a single member. It opens at its first call.
type endpoint struct {
	url  string
	conn *grpc.ClientConn
}

func (s *Store) currentEndpoints() []endpoint {
	s.endpointsMu.Lock()
	defer s.endpointsMu.Unlock()
	return s.endpoints
}

// setEndpoints replaces the endpoints of a Store from Dial. The connections to those that stay are not interrupted.
func (s *Store) setEndpoints(urls []string) error {
	s.endpointsMu.Lock()
	defer s.endpointsMu.Unlock()
	if slices.EqualFunc(s.endpoints, urls, func(e endpoint, url string) bool { return e.url == url }) {
		return nil
	}

	var next []endpoint
	for _, url := range urls {
		if i := slices.IndexFunc(s.endpoints, func(e endpoint) bool { return e.url == url }); i >= 0 {
			next = append(next, s.endpoints[i])
			continue
		}
		conn, err := s.client.Dial(url)
		if err != nil {
			closeEndpoints(next, s.endpoints)
			return err
		}
		next = append(next, endpoint{url: url, conn: conn})
	}

	s.connections.expect(urls)
	s.client.SetEndpoints(urls...)
	closeEndpoints(s.endpoints, next)
	s.endpoints = next
	return nil
}

func closeEndpoints(all, except []endpoint) {
	for _, e := range all {
		if !slices.Contains(except, e) {
			_ = e.conn.Close() // it fails only if it is closed already
		}
	}
}
