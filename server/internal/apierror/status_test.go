package apierror

import (
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

// TestStoreAccessError: the fix reaches the client. The code does not change, because clients choose another node by it.
func TestStoreAccessError(t *testing.T) {
	const fix = "renew the certificate"
	for cause, want := range map[error]codes.Code{inventory.ErrUnavailable: codes.Unavailable, inventory.ErrRejected: codes.FailedPrecondition} {
		got := From(&storeaccess.Error{Err: cause, Fix: fix})
		if got.Code != want {
			t.Errorf("%v: got the code %s, want %s", cause, got.Code, want)
		}
		if got.Advice != fix {
			t.Errorf("%v: got the advice %q, want %q", cause, got.Advice, fix)
		}
	}
}

func TestUnknownOutcomeWithoutStoreClaimsNothingAboutTraffic(t *testing.T) {
	const want = "the store timed out and may have lost its quorum: the change may or may not have been made: " +
		"retry with the same request id, which is idempotent; move it by hand"
	if got := WithoutStore(CommitFailed(inventory.ErrUnavailable, "r1"), "move it by hand").Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
