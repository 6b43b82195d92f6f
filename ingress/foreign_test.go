package ingress

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
)

// TestForeignRecordIsReported: part of the visitors go to an address that somebody else has in DNS. It is named and left alone.
func TestForeignRecordIsReported(t *testing.T) {
	s := newScene()
	s.dns(web1, web2, web3)
	s.records(ago(time.Second), record(1, "192.0.2.1"), record(2, "192.0.2.2"), record(3, "192.0.2.3"), record(9, "198.51.100.9"))
	d := Plan(s.Input)
	if len(d.Deletes) > 0 || len(d.Conditions) != 1 || d.Conditions[0].Type != condition.DNSForeign ||
		!strings.Contains(d.Conditions[0].Message, "www.example.com: A 198.51.100.9 does not point to a node") || !strings.Contains(d.Conditions[0].Fix, "delete example.com 9") {
		t.Errorf("planned: %s", dump(d))
	}
}
