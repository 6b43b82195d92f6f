package certificates

import (
	"hash/fnv"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Step is what can be asked of an authority, the cloud or the network about a name.
type Step string

// The steps of an order, and what is asked beside it.
const (
	StepLocate  Step = "find out where a name leads"
	StepOrder   Step = "order a certificate"
	StepProof   Step = "ask for the proof of a name"
	StepPublish Step = "create a DNS record for an authority"
	StepFinish  Step = "finish an order"
	StepClean   Step = "delete a DNS record for an authority"
	StepInquire Step = "ask when to renew a certificate"
)

// Facts are what a leader learned in its term, beside what is on record.
type Facts struct {
	Term time.Time // when it began

	// opened is the keyID of the account whose secrets are open, and lost that of one that is to be replaced: its secret can never
	// be opened, or the CA has deactivated it.
	opened, lost string
	// replaced is when a deactivated account was last replaced automatically.
	replaced time.Time
	// unsettled is when certificates last left the store or returned to it, or its account was opened.
	unsettled time.Time

	made    *inventory.ACMEAccount // to be put on record
	sealed  *sealedAnew
	account attempts
	// registered has what came of registering the account, by directory.
	registered map[string]*registration

	// directory is that of the configured CA, and firstDirectory was when the term began. switches counts its changes.
	directory, firstDirectory string
	switches                  int

	names map[string]*nameFacts
	// lookups are those of the hosts that have a CDN's origin certificate.
	lookups map[string]lookup
	// held are directories to which no new order is sent before a time, because of their limits or because they do not answer.
	held map[string]*hold

	repaired string // the id of the last inventory.Verify with Repair
	verified string // the id of the last inventory.Verify
	// verifying is the one that waits for the checks, until verifyBy at the latest; answered is the last that does not any more.
	verifying, answered string
	verifyBy            time.Time
	// contact is what of the settings a registration depends on.
	contact [4]string
}

// sealedAnew is an account's secret, sealed for the members of today.
type sealedAnew struct{ before, now []byte }

// attempts are calls of one kind that brought nothing.
type attempts struct {
	busy  bool
	n     int // in a row
	until time.Time
	err   string
}

const (
	shortestRetry = time.Second
	longestRetry  = 5 * time.Minute
)

func (a *attempts) begin() { a.busy = true }

// end notes what came of a call. The next may come later with each that brought nothing.
func (a *attempts) end(now time.Time, err error) {
	a.busy = false
	if err == nil {
		*a = attempts{}
		return
	}
	a.n++
	a.err, a.until = err.Error(), now.Add(control.Backoff(a.n, shortestRetry, longestRetry))
}

type registration struct {
	attempts

	url     string // to be put on record
	lost    string // the address of an account that the authority does not know any more
	refused string // in the authority's words
	// isDeactivated says that the CA knows the account and no longer accepts it.
	isDeactivated bool
	// checked is when the CA last responded to a registration, or failed to.
	checked time.Time
}

// hold is how long a directory is left alone.
type hold struct {
	attempts

	limited bool
}

// nameFacts are about one name.
type nameFacts struct {
	byDNS bool       // the challenge type that located and elsewhere are about
	dns   dnsVerdict // of the last check

	attempts

	step   Step // the last that was begun
	answer *answer

	// located is when the name was last found to lead here, or not to: elsewhere says then where it leads, since when that is so.
	located        time.Time
	elsewhere      string
	elsewhereSince time.Time
	otherServer    netip.Addr // that responded in place of the load balancers, if any
	checks         int        // in a row that found it elsewhere
	// retryNow says that somebody has asked for another try since the last call.
	retryNow bool
	// inquired is when the authority was last asked when to renew.
	inquired time.Time
	// staleSince is when the CA first did not know a part of the order in progress, by URL.
	staleSince map[string]time.Time

	revocation attempts
	revoked    string // the chain that was revoked last

	keys    keyFacts
	clients clientFacts
	// fallbackSince is since when some node has served the self-signed fallback for the name; zero: none does.
	fallbackSince time.Time
}

// answer is what a step brought that is not on record yet.
type answer struct {
	step Step
	// about is when the order began, or when the certificate was issued, that it is about.
	about   time.Time
	refused *RefusedError
	url     string
	record  inventory.ChallengeRecord
	issued  Issued
	window  Window
}

// NewFacts returns those of a term that begins at a time.
func NewFacts(began time.Time) *Facts {
	return &Facts{
		Term: began, registered: map[string]*registration{}, names: map[string]*nameFacts{}, held: map[string]*hold{},
		lookups: map[string]lookup{},
	}
}

// Observe prepares the facts for a plan on a state.
func (f *Facts) Observe(s *inventory.State) {
	known := map[string]bool{}
	for _, name := range s.SiteNames() {
		known[name] = true
	}
	for name := range s.SiteCertificates.Keys() {
		known[name] = true
	}
	for name := range known {
		if f.names[name] == nil {
			f.names[name] = &nameFacts{}
		}
		byDNS := s.Settings != nil && s.Settings.Ingress.HTTPS.UsesDNSChallenge(name)
		if n := f.names[name]; n.byDNS != byDNS && !n.busy {
			n.byDNS, n.elsewhere, n.located, n.until = byDNS, "", time.Time{}, time.Time{}
		}
	}
	for name, n := range f.names {
		if !known[name] && !n.busy {
			delete(f.names, name)
		}
	}
	f.observeAccount(s)
	if v := s.Verify; v != nil && v.ID != f.verified {
		f.verified = v.ID
		f.checkAgain()
	}
	if v := s.Verify; v != nil && v.Repair && v.ID != f.repaired && !v.Time.Before(f.Term.Add(-time.Minute)) {
		f.repaired = v.ID
		for _, n := range f.names {
			n.until, n.located, n.retryNow = time.Time{}, time.Time{}, true
		}
		for _, r := range f.registered {
			if r.isDeactivated && f.opened != "" {
				f.lost = f.opened
			}
			r.until, r.refused = time.Time{}, ""
		}
	}
}

// observeAccount forgets what no longer applies to the stored account and the settings.
func (f *Facts) observeAccount(s *inventory.State) {
	if f.made != nil && s.ACMEAccount != nil && keyID(s.ACMEAccount) != f.lost {
		f.made = nil // it is stored, or a restored one is
	}
	if s.Settings == nil || s.Settings.Ingress.HTTPS == nil {
		return
	}
	https := s.Settings.Ingress.HTTPS
	if contact := [4]string{https.Email, https.DirectoryCA, https.EABKeyID, https.EABSecret}; contact != f.contact {
		f.contact = contact
		for _, r := range f.registered {
			r.until, r.checked = time.Time{}, time.Time{}
		}
	}
}

// answerTo returns the answer to a step of an order or a certificate, if it is there.
func (n *nameFacts) answerTo(step Step, about time.Time) *answer {
	if n.answer == nil || n.answer.step != step || !n.answer.about.Equal(about) {
		return nil
	}
	return n.answer
}

// spread returns a part of a time that differs between names, so that not all are asked about at once.
func spread(name string, over time.Duration) time.Duration {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(name))
	return time.Duration(float64(over) * float64(hash.Sum32()) / (1 << 32))
}
