package certificates

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Input is what Plan decides from.
type Input struct {
	Now   time.Time
	UID   string // of the cluster, as the agent knows it
	State *inventory.State
	Facts *Facts
	// Directory is that of the authority if the settings name none; empty is that they must.
	Directory string
	// Staging has the directories of staging environments by those of their authorities.
	Staging map[string]string
	// NeedsSealing says that the account's secret is to be sealed for other members.
	NeedsSealing bool
	// IsThrottled says that no DNS record may be changed now.
	IsThrottled bool
}

// Decision is what to do next. All of it is safe to do in part.
type Decision struct {
	// Held says that the inventory is not to be acted upon.
	Held bool

	// Account is a record to write; nil is none.
	Account *inventory.ACMEAccount
	Changes []Change
	// Calls depend on nothing that is written.
	Calls      []Call
	Conditions []inventory.Condition
	Next       time.Time // zero is never

	accountEvents []inventory.Event // follow once Account is written
}

// Change is what becomes of the record of one name, and what follows once it is written.
type Change struct {
	Certificate *inventory.SiteCertificate
	Delete      bool
	// NeedsKey says that the order is new: it gets a key before it is written.
	NeedsKey bool
	Events   []inventory.Event
	Calls    []Call
}

// Call is a step for a name, or one for the account if Name is empty.
type Call struct {
	Step Step
	Name string
	// Directory is that of the authority that is asked.
	Directory string
	// About is what the record said of the certificate when the call was planned.
	About *inventory.SiteCertificate
	// Port and Own are for StepLocate; see Question.
	Port string
	Own  []netip.Addr
	// isRoutine marks a StepLocate that no order waits for.
	isRoutine bool
	// failures counts the failed calls for the name directly before this one.
	failures int
}

// Steps for the account.
const (
	StepMakeAccount Step = "make the account at authorities"
	StepOpenAccount Step = "open the secret of certificates"
	StepSealAccount Step = "seal the secret of certificates"
	StepRegister    Step = "register at an authority"
)

const (
	// atOnce is how many orders are under way at once.
	atOnce = 20
	// keepUnwanted is how long the certificate of a name stays that no setting names any more: it may have been a mistake.
	keepUnwanted = 7 * 24 * time.Hour
	// orderLife is how long an order may take. Authorities keep one for about as long as they keep what they validated.
	orderLife = 24 * time.Hour
	// shortestWait and longestWait bound the time from an order that failed to the next.
	shortestWait = 5 * time.Minute
	longestWait  = 6 * time.Hour
	// locatedFor is how long it is believed that a name leads here.
	locatedFor = time.Minute
)

// Plan decides what to do next about the certificates of all names. It is pure: the same input gives the same decision, and the input
// is left as it was.
func Plan(in Input) Decision {
	p := &planner{Input: in, now: in.Now.Round(0).UTC(), f: in.Facts}
	s := in.State
	if !s.Listed || s.Err != nil || s.Settings == nil || s.Meta == nil || s.Meta.UID != in.UID || s.Meta.Schema > inventory.Schema {
		return Decision{Held: true}
	}
	if s.Settings.Mod == 0 && s.Settings.Ingress.HTTPS == nil && s.SiteCertificates.Len() > 0 { // this node does not remember them either
		p.condition(condition.HTTPSNoSettings, "", "no certificate is renewed: the store has certificates, but no settings").Fix =
			"restore the settings with `doproxy restore` or `doproxy apply`"
		return p.out
	}
	if https := s.Settings.Ingress.HTTPS; https != nil {
		p.https = *https
	}
	if p.directory = cmp.Or(p.https.Directory, in.Directory); p.directory == "" && s.Settings.Ingress.HTTPS != nil && !p.https.CustomOnly {
		p.condition(condition.HTTPSAuthorityUnavailable, "",
			"no certificate is ordered because this cluster uses a simulated DigitalOcean without "+
				"real DNS names").Fix = "set ingress.https.directory to a test ACME server"
		if len(s.CustomNames()) == 0 {
			return p.out
		}
	}
	p.isReady = p.planAccount()
	p.hosts = hostcert.New(s, p.now)
	p.hostsByRecord = p.hosts.HostsByRecord()
	p.chooseNames()
	p.countOrders()
	for _, name := range p.names {
		p.planName(name)
	}
	if p.directory != "" {
		p.begin()
		p.checkRenewals()
		p.planProbes()
	}
	p.finishChanges()
	p.reportHolds()
	p.reportHosts()
	p.checkOrigins()
	slices.SortStableFunc(p.out.Conditions, func(a, b inventory.Condition) int { return cmp.Compare(a.Key, b.Key) })
	return p.out
}

// planner is one run of Plan.
type planner struct {
	Input

	now       time.Time
	f         *Facts
	https     inventory.HTTPS
	directory string
	isReady   bool // the account's secrets are open
	out       Decision

	hosts         *hostcert.Table
	hostsByRecord map[string]map[string]string

	names  []string // wanted or on record, sorted
	wanted map[string]bool
	drafts []*draft
	// candidates need a new certificate.
	candidates []*draft
	current    []*draft // need none yet
	last       int64    // the highest SiteCertificate.Number that was given
	slots      int      // orders that may begin
	checks     int      // HTTP checks that may begin
	pace       pace
}

// draft is what is decided of one name.
type draft struct {
	Change

	f       *nameFacts
	was     *inventory.SiteCertificate // nil while there is no record
	next    inventory.SiteCertificate
	changed bool
	// isInquiring says that the plan has a call about the name's renewal time.
	isInquiring bool
}

// chooseNames finds the names to decide about, and which of them are wanted. A name whose wildcard gets no certificate needs its own.
func (p *planner) chooseNames() {
	all := p.State.SiteNames()
	p.wanted = map[string]bool{}
	for _, name := range all {
		hasOwn := p.hosts.IsOrdered(name) || p.State.SiteCertificates.Get(name).IsCustom()
		p.wanted[name] = hasOwn || !p.isPromising(hostcert.Wildcard(name))
	}
	p.names = all
	for name := range p.State.SiteCertificates.Keys() {
		if _, isNamed := p.wanted[name]; !isNamed {
			p.names = append(p.names, name)
		}
	}
	slices.Sort(p.names)
	p.last = p.State.LastCertificateNumber()
}

// isPromising says whether a name with a star has a certificate, or nothing says yet that it will get none.
func (p *planner) isPromising(star string) bool {
	if c := p.State.SiteCertificates.Get(star); c != nil {
		return c.Custom || c.Chain != "" && p.now.Before(c.Ends) || c.Failures == 0 && p.f.names[star].elsewhere == ""
	}
	return p.f.names[star].elsewhere == ""
}

func (p *planner) planName(name string) {
	d := &draft{f: p.f.names[name], was: p.State.SiteCertificates.Get(name), next: inventory.SiteCertificate{Name: name}}
	if d.was != nil {
		d.next = *d.was
	}
	p.drafts = append(p.drafts, d)
	isWanted := p.wanted[name]
	if isWanted != d.next.Unwanted.IsZero() && d.was != nil {
		d.changed, d.next.Unwanted = true, time.Time{}
		if !isWanted {
			d.next.Unwanted = p.now
		}
	}
	p.forgetPreviousCA(d)
	if d.f.retryNow && !d.next.RetryAt.IsZero() {
		d.next.RetryAt, d.changed = time.Time{}, true
	}
	if c := &d.next; c.FailedAt.After(p.now) && c.RetryAt.After(c.FailedAt) { // a clock that was ahead must not prolong the wait
		c.FailedAt, c.RetryAt, d.changed = p.now, p.now.Add(c.RetryAt.Sub(c.FailedAt)), true
	}
	p.repairRecord(d)
	p.recordHosts(d)
	p.yieldToCustomWildcard(d)
	switch {
	case d.next.Order != nil:
		p.planOrder(d, isWanted)
	case d.next.Record != nil:
		p.cleanRecord(d)
	case d.next.Custom: // only the operator replaces it
	case isWanted && p.isDue(d):
		p.candidates = append(p.candidates, d)
	case isWanted:
		p.updateRenewal(d)
		p.current = append(p.current, d)
	}
	p.planRevocation(d, isWanted)
	if !isWanted && !d.next.Custom && d.was != nil && d.next.Order == nil && d.next.Record == nil && len(d.was.Revocations) == 0 {
		p.planRemoval(d)
	}
	p.updateServed(d)
	p.report(d, isWanted)
}

// isDue says whether a name needs another certificate.
func (p *planner) isDue(d *draft) bool {
	c := &d.next
	return c.Chain == "" || c.Directory != p.directory || p.waitUntil(c.RenewAt) || d.f.keys.isUnreadable || c.IsRenewalRequested()
}

// finishChanges collects what is to be written. A record that goes leaves the highest number in the account's.
func (p *planner) finishChanges() {
	highest := int64(0)
	for _, d := range p.drafts {
		if !d.changed {
			continue
		}
		if d.Certificate = &d.next; d.Delete {
			d.Certificate = d.was
			highest = max(highest, d.was.Number)
		}
		p.out.Changes = append(p.out.Changes, d.Change)
	}
	if account := p.State.ACMEAccount; account != nil && highest > account.Number {
		next := *cmp.Or(p.out.Account, account)
		next.Number = highest
		p.out.Account = &next
	}
}

// planAgainAt asks for another run at t.
func (p *planner) planAgainAt(t time.Time) {
	if t.After(p.now) {
		p.out.Next = timing.Sooner(p.out.Next, t)
	}
}

// waitUntil returns whether t has come. If not, Plan is to run again then.
func (p *planner) waitUntil(t time.Time) bool {
	p.planAgainAt(t)
	return !p.now.Before(t)
}
