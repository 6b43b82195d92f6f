package https_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/certificates"
)

var errRateLimit = &certificates.RefusedError{Message: "too many certificates", Limited: true, RetryAfter: 2 * time.Hour}

func TestChangeOfCAClearsDelays(t *testing.T) {
	for name, fault := range map[string]error{
		"rate limit":  errRateLimit,
		"rejection":   &certificates.RefusedError{Message: "CAA forbids it"},
		"no response": errors.New("connection refused"),
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(c *cluster) {
				c.setFault("order", fault)
				c.configure(first, site)
				time.Sleep(6 * time.Minute) // the delays grow

				c.setFault("order", nil)
				c.configure(second, site)
				c.must(c.watch(site))
				c.expectIssuer(site, second)
			})
		})
	}
}

func TestChangeOfCAAbandonsHangingCall(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.setFault("finish", errHangs)
		c.configure(first, site)
		time.Sleep(checkTimeout)

		c.setFault("finish", nil)
		c.configure(second, site)
		c.must(c.watch(site))
		c.expectPages()
		c.expectIssuer(site, second)
	})
}

func TestChangeOfCAWithoutLeader(t *testing.T) {
	run(t, 3, func(c *cluster) {
		c.setFault("order", errRateLimit)
		c.configure(first, site)
		if err := c.watch(site); err == nil {
			t.Fatal("got a certificate, want the rate limit")
		}

		c.Leader().Crash()
		c.setFault("order", nil)
		c.configure(second, site)
		c.must(c.watch(site))
		c.expectIssuer(site, second)
	})
}

func TestChangeOfCAKeepsCertificateUntilItsSuccessor(t *testing.T) {
	run(t, 3, func(c *cluster) {
		c.configure(first, site)
		c.must(c.watch(site))
		c.setFault("order", errRateLimit)
		c.Try("https", "renew", site)

		c.setFault("order", nil)
		c.setFault("register", errors.New("connection refused"))
		c.configure(second, site)
		c.expectPages()
		c.expectIssuer(site, first)
		if out, _, _ := c.Try("status"); strings.Contains(out, "second.example did not issue") {
			t.Errorf("got a status that blames the new CA, want none:\n%s", out)
		}
		if got := c.listed(site).GetReason(); got != "" {
			t.Errorf("got the reason %q, want none", got)
		}

		c.setFault("register", nil)
		c.must(c.watch(site))
		c.expectIssuer(site, second)
	})
}

func TestWatchWaitsForNewCA(t *testing.T) {
	run(t, 3, func(c *cluster) {
		c.configure(first, site)
		c.must(c.watch(site))

		c.configure(second, site)
		c.must(c.watch(site))
		c.expectIssuer(site, second)
	})
}

func TestRateLimitIsToldFromRejection(t *testing.T) {
	run(t, 1, func(c *cluster) {
		for want, fault := range map[string]error{
			api.OutcomeTemporaryLimit: &certificates.RefusedError{Message: "slow down", Limited: true, RetryAfter: 2 * time.Second},
			api.OutcomeFailed:         &certificates.RefusedError{Message: "CAA forbids it"},
		} {
			name := want + ".example.com"
			c.setFault("order", fault)
			c.configure(first, name)

			info := errorInfo(c.watch(name))
			if got := info.GetMetadata()[api.MetadataOutcome]; got != want {
				t.Errorf("%v: got the outcome %q, want %q", fault, got, want)
			}
			if got := info.GetReason(); got != api.ReasonOperationStopped {
				t.Errorf("%v: got the reason %q, want %q", fault, got, api.ReasonOperationStopped)
			}
		}
	})
}

func errorInfo(err error) *errdetails.ErrorInfo {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok {
			return info
		}
	}
	return nil
}
