package certificates

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/keyring/sealing"
	"github.com/doproxy/doproxy/inventory"
)

// call returns what carries a step out.
func (c *controller) call(q Call) control.Call {
	switch q.Step {
	case StepMakeAccount, StepOpenAccount, StepSealAccount:
		return c.accountCall(q)
	case StepRegister:
		return c.registerCall(q)
	case StepRevoke:
		return c.revokeCall(q)
	case StepLocate:
		return c.locateCall(q)
	case stepProbe:
		return c.probeCall(q)
	case stepResolve:
		return c.resolveCall(q)
	}
	state, keys, now := c.state, c.keys, time.Time{}
	switches := c.facts.switches
	var n *nameFacts
	call := control.NewCall(string(q.Step),
		func(t time.Time) {
			now, n = t, c.facts.names[q.Name]
			n.begin(q.Step)
			q.failures = n.n
		},
		func(ctx context.Context) (answer, error) { return c.ask(ctx, q, state, keys, now) },
		func(a control.Answer[answer]) {
			if isAbandoned := q.Step.asksCA() && switches != c.facts.switches; !isAbandoned {
				c.endStep(q, n, a)
			}
		}, "name", q.Name)
	if q.Step == StepFinish {
		call.Timeout = finishTimeout
	}
	return call
}

func (n *nameFacts) begin(step Step) {
	n.busy, n.step, n.answer, n.retryNow = true, step, nil, false
}

// endStep takes in what a step has brought. What the authority refused is an answer too.
func (c *controller) endStep(q Call, n *nameFacts, a control.Answer[answer]) {
	value, err := a.Value, a.Err
	if n.awaitReplica(q.Step, a.Ended, err) {
		return
	}
	if refused, ok := errors.AsType[*RefusedError](err); ok && (refused.NoAccount || refused.isDeactivated) {
		r := c.registration(q.Directory)
		if r.url, r.lost = "", ""; c.state.ACMEAccount != nil {
			r.lost = c.state.ACMEAccount.Accounts[q.Directory]
		}
	} else if ok {
		value.refused, err = refused, nil
		if refused.Limited {
			c.hold(q.Directory, a.Ended, refused)
		}
	} else if q.Directory != "" && q.Step != StepPublish && !errors.Is(err, control.ErrNotSent) && !isOfCloud(err) {
		c.reached(q.Directory, a.Ended, err)
	}
	n.end(a.Ended, err)
	if q.Step == StepInquire {
		n.inquired = a.Ended
		value.refused = nil // it has no say in that
	}
	if err != nil {
		return
	}
	value.step, value.about = q.Step, about(q)
	n.answer, n.staleSince = &value, nil
}

const (
	// replicaLag is how long the CA may not know an order, an authorization or a certificate that it has just created: Let's Encrypt reads
	// them from replicas of its database. replicaRetry is the longest time between two attempts meanwhile.
	replicaLag   = time.Minute
	replicaRetry = 5 * time.Second
)

// awaitReplica schedules another attempt at the same order if an error may come from a replica that lags, and reports whether it did.
func (n *nameFacts) awaitReplica(step Step, now time.Time, err error) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	if !ok || refused.stale == "" || step != StepProof && step != StepFinish {
		return false
	}
	if n.staleSince == nil {
		n.staleSince = map[string]time.Time{}
	}
	if _, isKnown := n.staleSince[refused.stale]; !isKnown {
		n.staleSince[refused.stale] = now
	}
	if now.Sub(n.staleSince[refused.stale]) >= replicaLag {
		return false
	}
	n.end(now, err)
	n.until = now.Add(control.Backoff(n.n, shortestRetry, replicaRetry))
	return true
}

// isOfCloud says whether an error is one of the cloud and not of the authority.
func isOfCloud(err error) bool {
	_, isRefused := errors.AsType[*cloud.RefusedError](err)
	return isRefused || errors.Is(err, cloud.ErrAmbiguous) || errors.Is(err, cloud.ErrThrottled)
}

// about returns what tells the answer to a step from one to an earlier question.
func about(q Call) time.Time {
	if q.About.Order != nil {
		return q.About.Order.Began
	}
	return q.About.Issued
}

const (
	shortestHold = time.Minute
	longestHold  = time.Hour
)

// hold leaves an authority alone whose limit is reached. It may be one of the name alone, so the first time is short.
func (c *controller) hold(directory string, now time.Time, why *RefusedError) {
	h := c.facts.held[directory]
	if h == nil || !h.limited {
		h = &hold{limited: true}
		c.facts.held[directory] = h
	}
	h.n++
	wait := control.Backoff(h.n, shortestHold, longestHold)
	if why.RetryAfter > 0 {
		wait = min(wait, why.RetryAfter)
	}
	h.err, h.until = why.Message, now.Add(wait)
}

// reached notes whether an authority answers. While it does not, few names ask.
func (c *controller) reached(directory string, now time.Time, err error) {
	h := c.facts.held[directory]
	if err == nil {
		delete(c.facts.held, directory)
		return
	}
	if h == nil {
		h = &hold{}
		c.facts.held[directory] = h
	}
	if !h.limited {
		h.end(now, err)
	}
}

// ask carries out one step of an order.
func (c *controller) ask(ctx context.Context, q Call, s *inventory.State, keys *keyring, now time.Time) (a answer, err error) {
	record := q.About
	var account Account
	if q.Directory != "" {
		account = accountOf(s, q.Directory, keys)
	}
	switch q.Step {
	case StepOrder:
		replaces := ""
		if record.Directory == q.Directory && now.Before(record.Ends) {
			replaces = record.Chain
		}
		a.url, err = c.Authority.Order(ctx, account, q.Name, s.Settings.Ingress.HTTPS.Profile, replaces)
	case StepProof:
		a.record, err = c.proof(ctx, account, record)
	case StepPublish:
		a.record = *record.Record
		a.record.ID, err = c.publishWithAliases(ctx, q)
	case StepClean:
		err = c.cleanWithAliases(ctx, q, now.Sub(c.facts.Term))
	case StepFinish:
		if record.Record != nil {
			c.awaitText(ctx, *record.Record)
		}
		key, openErr := keys.open(record.Order.Key, q.Name)
		if openErr != nil {
			return a, &RefusedError{Message: openErr.Error()}
		}
		account.ByDNS = record.Order.ByDNS
		a.issued, err = c.Authority.Finish(ctx, account, record.Order.URL, q.Name, key)
	case StepInquire:
		a.window, err = c.Authority.RenewalWindow(ctx, account, record.Chain)
	}
	return a, err
}

func (c *controller) accountCall(q Call) control.Call {
	type brought struct {
		record *inventory.ACMEAccount
		keys   *keyring
		secret []byte
	}
	facts, record, keys, began := c.facts, c.state.ACMEAccount, c.keys, time.Time{}
	secret := inventory.NewSecret()
	if record != nil && keyID(record) == facts.opened {
		secret = keys.secret // only the account is replaced: the keys of certificates stay readable
	}
	return control.NewCall(string(q.Step),
		func(now time.Time) { began = now; facts.account.begin() },
		func(ctx context.Context) (b brought, err error) {
			switch q.Step {
			case StepMakeAccount:
				b.record, err = newAccount(ctx, c.Sealer, secret, began)
			case StepOpenAccount:
				b.keys, err = openAccount(ctx, c.Sealer, record)
			default: // from memory: the members that could open it may be gone
				b.secret, err = sealing.Certificates.Seal(ctx, c.Sealer, keys.secret)
			}
			return b, err
		},
		func(a control.Answer[brought]) {
			facts.account.end(a.Ended, a.Err)
			switch {
			case q.Step == StepOpenAccount && errors.Is(a.Err, inventory.ErrSecretLost):
				facts.lost, facts.account = keyID(record), attempts{}
			case a.Err != nil:
			case q.Step == StepMakeAccount:
				facts.made = a.Value.record
			case q.Step == StepOpenAccount:
				c.keys, facts.opened, facts.unsettled = a.Value.keys, keyID(record), a.Ended
				clear(facts.registered) // of the previous account
			default:
				facts.sealed = &sealedAnew{before: record.Secret, now: a.Value.secret}
			}
		})
}

// registration returns what is known of the account at an authority.
func (c *controller) registration(directory string) *registration {
	r := c.facts.registered[directory]
	if r == nil {
		r = &registration{}
		c.facts.registered[directory] = r
	}
	return r
}

// replaceInterval is the minimum time between automatic replacements of the account, in case the CA deactivates each new one.
const replaceInterval = time.Hour

// isRehearsalDirectory reports whether a directory is not the one that issues the cluster's certificates.
func (c *controller) isRehearsalDirectory(directory string) bool {
	https := c.state.Settings.Ingress.HTTPS
	return https == nil || directory != cmp.Or(https.Directory, c.Directory)
}

func (c *controller) registerCall(q Call) control.Call {
	account, r := accountOf(c.state, q.Directory, c.keys), c.registration(q.Directory)
	contact, opened := c.facts.contact, c.facts.opened
	isStaging := c.isRehearsalDirectory(q.Directory)
	return control.NewCall(string(q.Step), func(time.Time) { r.begin() },
		func(ctx context.Context) (string, error) { return c.Authority.Register(ctx, account) },
		func(a control.Answer[string]) {
			r.end(a.Ended, a.Err)
			r.checked, r.isDeactivated = a.Ended, false
			if r.url, r.refused = a.Value, ""; a.Err == nil && r.url == r.lost {
				r.lost = "" // it is there again
			}
			if a.Err != nil {
				if refused, ok := errors.AsType[*RefusedError](a.Err); ok {
					if !refused.Limited {
						r.refused, r.isDeactivated = refused.Message, refused.isUnauthorized && account.URL != ""
					}
					r.until = a.Ended.Add(max(refused.RetryAfter, control.Backoff(r.n, time.Minute, time.Hour)))
					if refused.isDeactivated && !isStaging && a.Ended.Sub(c.facts.replaced) >= replaceInterval {
						c.facts.lost, c.facts.replaced = opened, a.Ended
					}
				}
			}
			if contact != c.facts.contact { // the settings changed during the call
				r.until, r.checked = time.Time{}, time.Time{}
			}
		}, "directory", q.Directory)
}

// location is the result of a check.
type location struct {
	problem error // why the name cannot be validated, or nil
	dns     dnsVerdict
}

func (c *controller) locateCall(q Call) control.Call {
	byDNS := c.state.Settings.Ingress.HTTPS.UsesDNSChallenge(q.Name)
	question := Question{Name: q.Name, Port: q.Port, Own: q.Own, Thumbprint: c.state.ACMEAccount.Thumbprint}
	record := c.state.SiteCertificates.Get(q.Name)
	var n *nameFacts
	return control.NewCall(string(q.Step),
		func(time.Time) { n = c.facts.names[q.Name]; n.begin(q.Step) },
		func(ctx context.Context) (location, error) {
			if byDNS {
				return c.checkDNS(ctx, q, question, record)
			}
			return location{problem: c.Locator.Locate(ctx, question)}, nil
		},
		func(a control.Answer[location]) {
			if n.end(a.Ended, a.Err); a.Err != nil {
				return
			}
			n.located = a.Ended
			n.dns = a.Value.dns
			if !byDNS {
				n.clients.observe(a.Ended, a.Value.problem)
			}
			if a.Value.problem == nil {
				n.elsewhere, n.checks = "", 0
				return
			}
			if n.elsewhere == "" {
				n.elsewhereSince = a.Ended
			}
			n.checks++
			n.elsewhere = a.Value.problem.Error()
			other, _ := errors.AsType[otherServerError](a.Value.problem)
			n.otherServer = other.address
			n.until = a.Ended.Add(control.Backoff(n.checks, shortestRetry, c.recheckInterval(q.Name, a.Ended)))
		}, "name", q.Name)
}

// checkSpacing is the mean time between two HTTP checks while many names wait.
const checkSpacing = 100 * time.Millisecond

// recheckInterval returns the longest time between two checks of a name that resolves elsewhere. Without a valid certificate, clients
// get errors from the DNS switch until the next check. The interval grows with the number of such names, to bound the request rate.
func (c *controller) recheckInterval(name string, now time.Time) time.Duration {
	if c.state.SiteCertificates.Get(name).IsValid(now) {
		return longestRetry
	}
	https := c.state.Settings.Ingress.HTTPS
	byDNS, each := https.UsesDNSChallenge(name), checkSpacing
	if byDNS {
		each = 30 * time.Second // the check counts against DigitalOcean's rate limit
	}
	var total time.Duration
	for other, n := range c.facts.names {
		if other == name || n.elsewhere != "" && https.UsesDNSChallenge(other) == byDNS {
			total += each
		}
	}
	return min(max(total, 5*time.Second), longestRetry)
}

// errNoZone means that DigitalOcean does not answer DNS for a name.
var errNoZone = errors.New("the DNS-01 challenge needs a DNS record, but the DigitalOcean account has no matching domain")

// zoneOf returns the account's domain that has the records of a name with a star.
func (c *controller) zoneOf(ctx context.Context, name string) (string, error) {
	for _, zone := range zonesOf(name) {
		_, err := c.Texts.Texts(ctx, zone, challengeName(name, zone))
		if !errors.Is(err, cloud.ErrNotFound) {
			return zone, err
		}
	}
	return "", errNoZone
}

// proof returns the DNS record that proves a name, which does not exist yet.
func (c *controller) proof(ctx context.Context, a Account, about *inventory.SiteCertificate) (r inventory.ChallengeRecord, err error) {
	if r.Domain, err = c.zoneOf(ctx, about.Name); err != nil {
		if errors.Is(err, errNoZone) {
			err = &RefusedError{Message: err.Error()}
		}
		return r, err
	}
	r.Name = challengeName(about.Name, r.Domain)
	r.Data, err = c.Authority.Proof(ctx, a, about.Order.URL)
	return r, err
}

// find returns the id of a record that exists already; zero is none.
func (c *controller) find(ctx context.Context, r inventory.ChallengeRecord) (int64, error) {
	all, err := c.Texts.Texts(ctx, r.Domain, r.Name)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(all, func(x cloud.DNSRecord) bool { return x.Data == r.Data }); i >= 0 {
		return all[i].ID, nil
	}
	return 0, nil
}

// textTTL is the least that DigitalOcean takes.
const textTTL = 30

// publish creates a record unless an earlier call did.
func (c *controller) publish(ctx context.Context, r inventory.ChallengeRecord) (int64, error) {
	id, err := c.find(ctx, r)
	if id != 0 || err != nil {
		return id, err
	}
	made, err := c.Texts.CreateRecord(ctx, r.Domain, cloud.DNSRecord{Type: "TXT", Name: r.Name, Data: r.Data, TTL: textTTL})
	if refused, ok := errors.AsType[*cloud.RefusedError](err); ok {
		return 0, &RefusedError{Message: "DigitalOcean rejected the DNS-01 challenge record: " + refused.Message}
	}
	return made.ID, err
}

// clean deletes a record. A create by the leader before may still be under way when a term begins.
func (c *controller) clean(ctx context.Context, r inventory.ChallengeRecord, term time.Duration) error {
	if r.ID == 0 {
		id, err := c.find(ctx, r)
		switch {
		case errors.Is(err, cloud.ErrNotFound), err == nil && id == 0 && term > 2*callTimeout:
			return nil
		case err != nil:
			return err
		case id == 0:
			return fmt.Errorf("the record %s.%s may still be created", r.Name, r.Domain)
		}
		r.ID = id
	}
	if err := c.Texts.DeleteRecord(ctx, r.Domain, r.ID); !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	return nil
}

// awaitText waits for a while until the domain's servers have a record.
func (c *controller) awaitText(ctx context.Context, r inventory.ChallengeRecord) {
	ctx, cancel := context.WithTimeout(ctx, finishTimeout/3)
	defer cancel()
	c.Locator.AwaitText(ctx, r.Domain, r.Name+"."+r.Domain, r.Data)
}
