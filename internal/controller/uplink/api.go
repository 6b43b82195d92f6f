package uplink

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// An occasion is a reason to test DigitalOcean's API.
type occasion int

const (
	noDoubt occasion = iota
	// ownDoubt means that a real call has stalled, or that no peer connects to this node. Behind a strict firewall that is permanent.
	ownDoubt
	// peerInDoubt means that another node needs this one as a witness.
	peerInDoubt
)

const (
	// conclusiveCount is how many requests in a row must go without a response, and how many must get one after a miss.
	conclusiveCount = 3
	// While the API responds, a test repeats at these intervals. A witness must notice an outage of the API before another node concludes
	// that only it is affected.
	ownInterval     = 10 * time.Second
	witnessInterval = 4 * time.Second
)

// apiTest follows the test requests of one node. The zero value has sent none.
type apiTest struct {
	sent time.Time
	// misses counts the last requests without a response, and owed the responses that it still takes to make up for a miss.
	misses, owed int
}

// isDue reports whether to send a request in this round. After a miss, the test continues until it is conclusive.
func (t *apiTest) isDue(why occasion, now time.Time) bool {
	elapsed := now.Sub(t.sent).Round(roundInterval)
	switch {
	case t.owed > 0:
		return true
	case why == peerInDoubt:
		return elapsed >= witnessInterval
	}
	return why == ownDoubt && elapsed >= ownInterval
}

func (t *apiTest) record(err error, sent time.Time) {
	t.sent = sent
	if err != nil {
		t.misses++
		t.owed = conclusiveCount
		return
	}
	t.misses = 0
	t.owed = max(0, t.owed-1)
}

func (t *apiTest) result() inventory.APIReach {
	switch {
	case t.sent.IsZero():
		return ""
	case t.misses >= conclusiveCount:
		return inventory.APISilent
	case t.owed > 0:
		return inventory.APIDoubtful
	}
	return inventory.APIResponds
}
