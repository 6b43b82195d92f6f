package ingress

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/inventory"
)

// Facts are what the leader learned from the cloud and of the nodes in this
// term, and which of its calls are under way. They live in memory only: all that
// must outlive a leader is on record, and the next one finds out the rest by itself.
//
// Its methods are the only ones to change it. A call is noted with a Start
// method before it is sent, and with the matching End method once it is over.
type Facts struct {
	// Term is when this leader's term began.
	Term time.Time
	// Hold is the moment before which the cloud wants no call.
	Hold time.Time

	nodes *eligibility.Tracker
	// excused is the result of Unreported.ServingNodes.
	excused []string

	hasInherited bool // see inheritMoves
	addresses    map[netip.Addr]address
	listing      bool
	listed       time.Time         // when the last whole list was sent; zero before the first
	listTried    time.Time         // when the last one was sent
	listEnded    time.Time         // and when it was over
	listFailures int               // in a row
	listError    string            // of the last; empty when it went well
	others       map[int64]holding // addresses that the last list shows at a droplet

	names map[string]records // by FQDN

	verify     string // the id of the last inventory.Verify seen
	verifySeen time.Time
	verified   string // and of the last one done
}

// holding are the addresses that the cloud shows at one droplet.
type holding []netip.Addr

// NewFacts knows nothing yet. now is when the term began.
func NewFacts(now time.Time) *Facts {
	return &Facts{
		Term:      now,
		nodes:     eligibility.NewTracker(now),
		addresses: map[netip.Addr]address{},
		names:     map[string]records{},
	}
}

// address is what is known of one reserved IP.
type address struct {
	calling bool // an assign or a get is under way
	seen    sighting
	// hasStrayed says that it was seen to come to where it is, and not by a call of this leader.
	hasStrayed bool
	// tried is the last assign; gets counts the gets since.
	tried       attempt
	gets        int
	getTried    time.Time
	getFailures int
	getError    string
	// notFound is when the last get ended with 404. It is zero once one has found the address.
	notFound time.Time
	accepted acceptance
	arrival  arrival
	// requested is when this leader first saw an operator's request for the address. It is zero without one.
	requested time.Time
	// refused are nodes that the cloud refused the address lately.
	refused map[string]refusal
}

// see takes in where the cloud has the address.
func (ip *address) see(s sighting) {
	if !ip.seen.sent.IsZero() && s.droplet != ip.seen.droplet {
		ip.hasStrayed = s.droplet != ip.tried.droplet
	}
	ip.seen = s
	if s.droplet != 0 {
		ip.accepted.trail = ip.accepted.trail.withRead(s.droplet)
	}
}

// endMove forgets the failures of a move that has ended at a holder, so that they do not decide the next move.
// The target stays known, because the address may still arrive there.
func (ip *address) endMove(holder string) {
	ip.tried.count = 0
	ip.accepted.unconfirmedSince = time.Time{}
	if _, wasRefused := ip.refused[holder]; wasRefused {
		ip.refused = own(ip.refused)
		delete(ip.refused, holder)
	}
}

// sighting is what the cloud said of an address.
type sighting struct {
	sent    time.Time // the call; zero: it was never seen
	sure    bool      // by the address's own call, or by a list after that got a 404
	droplet int64
	locked  bool
	missing bool // a list lacks it
}

// outcome of a call that changes something at the cloud.
type outcome uint8

const (
	unknown  outcome = iota
	accepted         // the cloud took it
	refused          // a definite no, because of what was asked
	occupied         // a no for now: the droplet has a pending event
	failed           // a definite no, for another reason
	notFound         // a 404, which an address that exists gets too if it is new or has just moved
)

type attempt struct {
	node    string
	droplet int64
	count   int       // calls for this droplet in a row; 0 once the move is over
	began   time.Time // when the first of them began
	ended   time.Time
	outcome outcome
	message string // why it did not go well
}

// reasonToGiveUp says why another node is to get the address, if one can: the cloud
// refuses it to this one, or has not brought it there for giveUpAfter. It is to be
// asked of what was seen after the attempt; empty is that there is hope.
func (t attempt) reasonToGiveUp(seen sighting) string {
	switch {
	case t.count == 0, seen.missing, seen.droplet == t.droplet:
		return ""
	case (t.outcome == refused || t.outcome == occupied) && !seen.locked:
		// Only now is it sure that the call was not refused for being needless, or
		// because of another one that was under way.
		return t.message
	case seen.sent.Sub(t.began) >= giveUpAfter:
		return cmp.Or(t.message, notShown)
	}
	return ""
}

// notShown is what is wrong with a call that the cloud took without doing it.
const notShown = "DigitalOcean accepted the request but does not show the change"

// refusal is why the cloud did not give an address to a node, and when.
type refusal struct {
	at      time.Time
	message string
	passing bool // a no for now, or no end of a call that was taken
}

// StartAssign notes an assign that is about to be sent.
func (f *Facts) StartAssign(a Assign, now time.Time) {
	ip := f.addresses[a.Address]
	ip.calling = true
	if ip.tried.count == 0 || ip.tried.droplet != a.Droplet {
		ip.tried = attempt{droplet: a.Droplet, began: now, ended: ip.tried.ended}
	}
	ip.tried.node = a.Node
	ip.tried.count++
	ip.gets, ip.getFailures, ip.getTried = 0, 0, time.Time{}
	f.addresses[a.Address] = ip
}

// EndAssign takes in what became of an assign.
func (f *Facts) EndAssign(a Assign, r control.Answer[control.None]) {
	ip := f.addresses[a.Address]
	ip.calling = false
	ip.tried.ended = r.Ended
	ip.tried.outcome, ip.tried.message = f.classify(r.Err)

	if r.Err == nil || errors.Is(r.Err, cloud.ErrAmbiguous) {
		ip.accepted.trail = ip.accepted.trail.withAssign(ip.seen.droplet, visit{a.Droplet, r.Sent})
	}

	isRejected := ip.tried.outcome == refused || ip.tried.outcome == occupied
	switch {
	case r.Err == nil:
		ip.accepted.record(a.Droplet, r.Sent)
	case isRejected && ip.accepted.isAwaited(a.Droplet, r.Sent): // the droplet may have the address from the earlier call
		ip.tried.outcome = accepted
		ip.tried.message = ""
	case errors.Is(r.Err, cloud.ErrNotFound):
		ip.tried.outcome = notFound
	}
	f.addresses[a.Address] = ip
}

// createLag is how long after a create the cloud may still not find a DNS record.
const createLag = time.Minute

// mayBeTooNew says whether a 404 at a time may be about something that was created just before this term. The cloud's client knows that
// only of what it has created or listed itself.
func (f *Facts) mayBeTooNew(at time.Time) bool { return at.Sub(f.Term) < createLag }

// StartGet notes that an address is about to be asked for.
func (f *Facts) StartGet(a netip.Addr, now time.Time) {
	ip := f.addresses[a]
	ip.calling = true
	ip.gets++
	ip.getTried = now
	f.addresses[a] = ip
}

// EndGet takes in what the cloud said of an address.
func (f *Facts) EndGet(a netip.Addr, r control.Answer[cloud.ReservedIP]) {
	ip := f.addresses[a]
	ip.calling = false
	switch {
	case r.Err == nil:
		ip.notFound = time.Time{}
		ip.see(sighting{sent: r.Sent, sure: true, droplet: r.Value.Droplet, locked: r.Value.Locked})
		ip.judgeAttempt()
	case errors.Is(r.Err, cloud.ErrNotFound):
		ip.notFound = r.Ended
		if ip.seen.missing && !ip.accepted.isRecent(r.Sent) {
			ip.see(sighting{sent: r.Sent, sure: true, missing: true})
		}
	default:
		_, ip.getError = f.classify(r.Err)
		ip.getFailures++
		f.addresses[a] = ip
		return
	}
	ip.getFailures, ip.getError = 0, ""
	f.addresses[a] = ip
}

// judgeAttempt ends the attempt if the last sighting shows its success, and records a refusal if there is no hope.
func (ip *address) judgeAttempt() {
	isThere := !ip.seen.missing && ip.seen.droplet == ip.tried.droplet
	if isThere && !ip.accepted.contradicts(ip.seen.droplet, ip.seen.sent) {
		ip.tried = attempt{ended: ip.tried.ended} // it is done; a repair counts from one again
	}
	if why := ip.tried.reasonToGiveUp(ip.seen); why != "" {
		all := own(ip.refused)
		all[ip.tried.node] = refusal{ip.seen.sent, why, ip.tried.outcome != refused}
		ip.refused = all
	}
}

// StartList notes that a list of all reserved IPs is about to be sent.
func (f *Facts) StartList(now time.Time) { f.listing, f.listTried = true, now }

// EndList takes in a whole list, or why there is none.
func (f *Facts) EndList(r control.Answer[[]cloud.ReservedIP]) {
	f.listing, f.listEnded = false, r.Ended
	if r.Err != nil {
		f.listFailures++
		_, f.listError = f.classify(r.Err)
		return
	}
	f.listed, f.listFailures, f.listError = r.Sent, 0, ""
	f.others = map[int64]holding{}
	there := map[netip.Addr]bool{}
	for _, ip := range r.Value {
		there[ip.Address] = true
		if ip.Droplet != 0 {
			f.others[ip.Droplet] = append(f.others[ip.Droplet], ip.Address)
		}
		f.noteAddress(ip.Address, sighting{sent: r.Sent, droplet: ip.Droplet, locked: ip.Locked})
	}
	for a := range f.addresses {
		if !there[a] {
			f.noteAddress(a, sighting{sent: r.Sent, missing: true})
		}
	}
}

// noteAddress takes over what a list says unless something newer is known. What it
// confirms stays as sure as it was. While gets respond with 404, the list decides.
func (f *Facts) noteAddress(a netip.Addr, s sighting) {
	ip := f.addresses[a]
	mayBeHidden := s.missing && ip.accepted.isRecent(s.sent)
	if s.sent.Before(ip.seen.sent) || mayBeHidden {
		return
	}
	s.sure = ip.seen.sure && ip.seen.droplet == s.droplet && ip.seen.missing == s.missing && !ip.seen.sent.Before(ip.tried.ended)
	isAfterAssign := !ip.calling && !s.sent.Before(ip.tried.ended)
	replacesGet := ip.notFound.After(ip.seen.sent) && isAfterAssign
	s.sure = s.sure || replacesGet
	ip.see(s)
	if replacesGet {
		ip.judgeAttempt()
	}
	f.addresses[a] = ip
}

// EndVerify notes that a Verify is done.
func (f *Facts) EndVerify(id string) { f.verified = id }

// Prune forgets what has no use any more: addresses and names that are neither
// wanted nor on record.
func (f *Facts) Prune(s *inventory.State) {
	if !trusted(s) {
		return
	}
	wanted := map[netip.Addr]bool{}
	for _, a := range s.Settings.Ingress.ReservedIPs {
		wanted[a] = true
	}
	for a, ip := range f.addresses {
		if !wanted[a] && s.Assignments.Get(a) == nil && !ip.calling {
			delete(f.addresses, a)
		}
	}
	names := map[string]bool{}
	for _, n := range s.Settings.Ingress.DNS {
		names[n.FQDN()] = true
	}
	for fqdn, r := range f.names {
		if !names[fqdn] && s.DNS.Get(fqdn) == nil && !r.isBusy() {
			delete(f.names, fqdn)
		}
	}
}

// clearBackoff drops what holds calls back.
func (f *Facts) clearBackoff() {
	for a, ip := range f.addresses {
		ip.refused = nil
		ip.tried.count = min(ip.tried.count, 1)
		ip.getFailures = 0
		f.addresses[a] = ip
	}
	f.listFailures = 0
	for fqdn, r := range f.names {
		r.listFailures = 0
		r.creates, r.lately = nil, nil
		r.eager = true
		f.names[fqdn] = r
	}
}

// classify says what an error means for the call that it came of.
func (f *Facts) classify(err error) (outcome, string) {
	var no *cloud.RefusedError
	var busy *cloud.BusyError
	var throttled *cloud.ThrottledError
	switch {
	case err == nil:
		return accepted, ""
	case errors.As(err, &busy) && busy.Droplet:
		return occupied, busy.Message
	case errors.As(err, &busy):
		return unknown, busy.Message
	case errors.As(err, &throttled):
		if throttled.Until.After(f.Hold) {
			f.Hold = throttled.Until
		}
		return failed, cloud.ErrThrottled.Error()
	case errors.Is(err, cloud.ErrNotFound):
		return refused, "not found at DigitalOcean"
	case errors.As(err, &no):
		message := cmp.Or(no.Message, no.ID)
		switch no.Status {
		case 400, 404, 409, 412, 422:
			return refused, message
		}
		return failed, message // such as a token that is not valid
	}
	return unknown, err.Error()
}

// listedAll says whether all that the settings name was listed in this term, or could
// not be.
func (f *Facts) listedAll(settings inventory.Ingress) bool {
	if len(settings.ReservedIPs) > 0 && f.listEnded.IsZero() {
		return false
	}
	return !slices.ContainsFunc(settings.DNS, func(n inventory.DNSName) bool { return f.names[n.FQDN()].listEnded.IsZero() })
}

// cloudError is why the last list failed; empty when the last ones went well.
func (f *Facts) cloudError() string {
	if f.listError != "" {
		return "listing reserved IPs: " + f.listError
	}
	for _, fqdn := range slices.Sorted(maps.Keys(f.names)) {
		if why := f.names[fqdn].listError; why != "" {
			return "listing the DNS records of " + fqdn + ": " + why
		}
	}
	return ""
}
