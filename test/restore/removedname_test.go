package restore_test

import (
	"testing"
	"time"

	"github.com/digitalocean/godo"
)

const abandoned = "dns.abandoned"

// publishAndRemove gives api.example.com the nodes' records, removes it from ingress.dns, and returns those records.
func (c *rig) publishAndRemove() []godo.DomainRecord {
	c.expect(0, "apply -f "+c.file("ingress: {dns: [{domain: example.com, name: api}]}"))
	time.Sleep(2 * time.Minute)
	c.expect(0, "apply --yes -f "+c.file("ingress: {dns: []}"))
	time.Sleep(2 * time.Minute)
	return c.apiRecords()
}

func (c *rig) apiRecords() []godo.DomainRecord {
	records, _, err := c.API.Domains.RecordsByName(c.Context(), "example.com", "api.example.com", nil)
	c.must(err)
	return records
}

func (c *rig) wantAbandoned(want bool) {
	c.t.Helper()
	if got := c.hasCondition(abandoned); got != want {
		c.t.Fatalf("%s is active: got %t, want %t: %v", abandoned, got, want, c.Conditions())
	}
}

func TestRemovedNameIsProblemUntilItsRecordsAreGone(t *testing.T) {
	run(t, 2, func(c *rig) {
		records := c.publishAndRemove()
		c.wantAbandoned(true)
		c.expect(0, "status", "doctl compute domain records delete example.com")

		c.expect(0, "node drain "+c.Nodes[1].Name) // the records hold nothing back
		if got := c.apiRecords(); len(got) != len(records) {
			t.Errorf("got the records %v, want %v", got, records)
		}

		for _, r := range records { // the operator's own record is no problem, even with the same address
			_, err := c.API.Domains.DeleteRecord(c.Context(), "example.com", r.ID)
			c.must(err)
			_, _, err = c.API.Domains.CreateRecord(c.Context(), "example.com", &godo.DomainRecordEditRequest{Type: r.Type, Name: "api", Data: r.Data})
			c.must(err)
		}
		time.Sleep(3 * time.Minute)
		c.wantAbandoned(false)
		if got := c.State().DNS.Len(); got > 0 {
			t.Errorf("got %d stored names, want none", got)
		}
	})
}

func TestRemovedNameIsManagedAgain(t *testing.T) {
	run(t, 1, func(c *rig) {
		records := c.publishAndRemove()
		c.wantAbandoned(true)

		c.expect(0, "apply -f "+c.file("ingress: {dns: [{domain: example.com, name: api}]}"))
		time.Sleep(2 * time.Minute)

		c.wantAbandoned(false)
		if got := c.apiRecords(); len(got) != len(records) {
			t.Errorf("got the records %v, want %v", got, records)
		}
	})
}
