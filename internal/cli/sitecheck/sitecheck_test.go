package sitecheck_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/internal/cli/sitecheck"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func poolsNamed(names ...string) (pools []*pb.Pool) {
	for _, name := range names {
		pools = append(pools, &pb.Pool{Name: "pools/" + name, Serving: 1, Backend: &pb.Backend{Hosts: []string{name}}})
	}
	return pools
}

func respond(conn net.Conn) {
	defer conn.Close()
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return
	}
	switch r.Host {
	case "hung":
		_, _ = io.Copy(io.Discard, conn)
	case "slow":
		time.Sleep(8 * time.Second)
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
	case "400", "401", "403", "404", "421":
		_, _ = io.WriteString(conn, "HTTP/1.1 "+r.Host+" Rejected\r\n\r\n")
	default:
		_, _ = io.WriteString(conn, "HTTP/1.1 500 Error\r\n\r\n")
	}
}

func TestHungSiteIsReportedAndHidesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sitecheck.Checker{Address: "lb:80", Dial: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go respond(far)
			return near, nil
		}}
		got := strings.Join(c.Warnings(t.Context(), poolsNamed("hung", "slow", "broken")), "\n")
		for text, want := range map[string]bool{"hung/ does not respond": true, "slow": false, "broken/ responds with status 500": true} {
			if strings.Contains(got, text) != want {
				t.Errorf("got %q, want %q in it: %t", got, text, want)
			}
		}
	})
}

func TestRejectionIsReportedWithItsLikelyCause(t *testing.T) {
	c := sitecheck.Checker{Address: "lb:80", Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go respond(far)
		return near, nil
	}}
	for _, tc := range []struct {
		status string
		access []*pb.AccessRule
		want   string
	}{
		{"400", nil, "the host name 400"},
		{"421", nil, "the host name 421"},
		{"403", nil, "the host name 403"},
		{"403", []*pb.AccessRule{{Allow: []string{"127.0.0.1/32"}}}, "backend.access"},
	} {
		pools := poolsNamed(tc.status)
		pools[0].Backend.Access = tc.access
		got := strings.Join(c.Warnings(t.Context(), pools), "\n")
		if !strings.Contains(got, "status "+tc.status) || !strings.Contains(got, tc.want) {
			t.Errorf("got %q, want status %s and %q", got, tc.status, tc.want)
		}
	}
	if got := c.Warnings(t.Context(), poolsNamed("401", "404")); len(got) > 0 {
		t.Errorf("got %q, want no warnings for 401 and 404", got)
	}
}

func TestFirewallIsNotAHungSite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sitecheck.Checker{Address: "lb:80", Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		if got := c.Warnings(t.Context(), poolsNamed("web")); len(got) > 0 {
			t.Errorf("got %q, want no warnings", got)
		}
	})
}
