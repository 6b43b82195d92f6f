package digitalocean

import (
	"errors"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestKeyListsHaveTheirOwnLimit(t *testing.T) {
	sim := newSimulator(t, dosim.Options{RateLimitHour: 5000, RateLimitKeyLists: dosim.KeyListsPerMinute})
	var budget cloud.Budget
	c, err := New(Options{Token: StaticToken(dosim.DefaultToken), BaseURL: sim.URL, Cluster: "c1", Transport: sim.transport, Budget: &budget})
	if err != nil {
		t.Fatal(err)
	}
	for range dosim.KeyListsPerMinute {
		if _, err := c.SSHKeys(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.SSHKeys(t.Context()); !errors.Is(err, cloud.ErrThrottled) {
		t.Fatalf("one list too many: got %v, want %v", err, cloud.ErrThrottled)
	}

	for class, got := range budget.Allowances(time.Now()) {
		if got.N == 0 {
			t.Errorf("%s: got %+v, want some calls", cloud.Class(class), got)
		}
	}
	if _, err := c.Sizes(t.Context()); err != nil {
		t.Errorf("another list: got %v, want no error", err)
	}
}
