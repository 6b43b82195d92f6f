package live

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/digitalocean/godo"
)

// assignmentLag is how long doproxy tolerates the previous holder or a 404 after an assignment.
const assignmentLag = 90 * time.Second

// move moves the cluster's reserved IP between its load balancers, so that the checks need no other billed resource.
type move struct {
	*run
	limit time.Duration // until reads must show an assignment

	target    int   // the droplet of the last accepted assignment
	secondErr error // the response to the assignment that immediately followed the first
	reads     observation
}

// observation is what reads showed after an assignment.
type observation struct {
	// lastStale and lastNotFound are the times since the assignment of the last read with another holder, and of the last 404.
	lastStale, lastNotFound time.Duration
	unlisted                int   // how many lists lacked the address
	final                   error // what was wrong with the reads that were sent after the limit
}

func (m *move) checks() []check {
	return []check{
		{step, "Move the reserved IP twice, and watch what the API shows", m.moveTwice},
		{assumption, "Within 90 seconds of an assignment, reads show the new holder and no longer get 404", m.checkReads},
		{assumption, "The list of reserved IPs never lacks the address meanwhile", m.checkListed},
		{assumption, "Another assignment during that time is accepted, or rejected as busy", m.checkSecondAssignment},
		{assumption, "Assigning a reserved IP to its holder leaves it there", m.checkRepeatedAssignment},
		{assumption, "Reserving a second address for a droplet gets 422", m.checkSecondAddress},
	}
}

// isBusy reports whether a request was rejected because of an action in progress, in the words that doproxy recognizes.
func isBusy(err error) bool { return isUnprocessable(err, "pending event") }

func isUnprocessable(err error, words string) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.status == http.StatusUnprocessableEntity && strings.Contains(strings.ToLower(e.body), words)
}

// whenIdle repeats a request while it is rejected as busy.
func whenIdle(ctx context.Context, request func() error) (err error) {
	await(ctx, time.Minute, func() error {
		if err = request(); isBusy(err) {
			return err
		}
		return nil
	})
	return err
}

func (m *move) assign(ctx context.Context, droplet int) error {
	err := m.account.call(ctx, http.MethodPost, "reserved_ips/"+m.address+"/actions", object{"type": "assign", "droplet_id": droplet}, nil)
	if err == nil {
		m.target = droplet
	}
	return err
}

func (m *move) moveTwice(ctx context.Context) error {
	holder, err := m.holder(ctx)
	if err != nil {
		return err
	}
	others, err := m.account.tagged(ctx, m.balancerTag())
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(d godo.Droplet) bool { return d.ID == holder.ID })
	if len(others) < 2 {
		return fmt.Errorf("there are %d other load balancers, not 2", len(others))
	}

	if err := whenIdle(ctx, func() error { return m.assign(ctx, others[0].ID) }); err != nil {
		return err
	}
	m.secondErr = m.assign(ctx, others[1].ID)
	m.reads, err = m.observe(ctx)
	return err
}

// observe gets and lists the address until the limit has passed. It cannot stop earlier, because a 404 may follow a correct response.
func (m *move) observe(ctx context.Context) (observation, error) {
	var o observation
	began := time.Now()
	for {
		elapsed := time.Since(began)
		o.final = errors.Join(m.observeGet(ctx, &o, elapsed), m.observeList(ctx, &o, elapsed))
		if elapsed >= m.limit {
			return o, nil
		}

		select {
		case <-ctx.Done():
			return o, ctx.Err()
		case <-time.After(m.limit / 45): // 60 requests a minute, of the 250 that the cluster shares
		}
	}
}

func (m *move) observeGet(ctx context.Context, o *observation, elapsed time.Duration) error {
	var body struct {
		IP godo.ReservedIP `json:"reserved_ip"`
	}
	err := m.account.get(ctx, "reserved_ips/"+m.address, &body)
	if hasStatus(err, http.StatusNotFound) {
		o.lastNotFound = elapsed
	}
	if err != nil {
		return err
	}
	return m.observeHolder(o, body.IP, elapsed)
}

func (m *move) observeList(ctx context.Context, o *observation, elapsed time.Duration) error {
	all, err := list[godo.ReservedIP](ctx, m.account, "reserved_ips?", "reserved_ips")
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(ip godo.ReservedIP) bool { return ip.IP == m.address })
	if i < 0 {
		o.unlisted++
		return errors.New("the list lacks the address")
	}
	return m.observeHolder(o, all[i], elapsed)
}

func (m *move) observeHolder(o *observation, ip godo.ReservedIP, elapsed time.Duration) error {
	if ip.Droplet != nil && ip.Droplet.ID == m.target {
		return nil
	}
	o.lastStale = elapsed
	return fmt.Errorf("droplet %d is not shown as the holder", m.target)
}

func (m *move) checkReads(context.Context) error {
	describe := func(last time.Duration) string {
		if last == 0 {
			return "never seen"
		}
		return "last seen after " + last.Round(100*time.Millisecond).String()
	}
	m.detail = fmt.Sprintf("previous holder: %s; 404: %s", describe(m.reads.lastStale), describe(m.reads.lastNotFound))
	return m.reads.final
}

func (m *move) checkListed(context.Context) error {
	return expect(m.reads.unlisted == 0, "%d lists lacked it", m.reads.unlisted)
}

func (m *move) checkSecondAssignment(context.Context) error {
	if isBusy(m.secondErr) {
		m.detail = "rejected as busy"
		return nil
	}
	if m.secondErr == nil {
		m.detail = "accepted"
	}
	return m.secondErr
}

func (m *move) checkRepeatedAssignment(ctx context.Context) error {
	err := whenIdle(ctx, func() error { return m.assign(ctx, m.target) })
	switch {
	case err == nil:
		m.detail = "accepted"
	case hasStatus(err, http.StatusUnprocessableEntity) && !isBusy(err):
		m.detail = "rejected: " + err.Error()
	default:
		return err
	}

	reads, err := m.observe(ctx)
	return errors.Join(err, reads.final)
}

func (m *move) checkSecondAddress(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx) // Ctrl-C must not lose the response, which names the address
	var body struct {
		IP godo.ReservedIP `json:"reserved_ip"`
	}
	err := whenIdle(ctx, func() error {
		return m.account.call(ctx, http.MethodPost, "reserved_ips", object{"droplet_id": m.target}, &body)
	})
	switch {
	case err == nil:
		return errors.Join(errors.New("a second address was reserved"), m.release(ctx, body.IP.IP))
	case isBusy(err):
		return err
	case isUnprocessable(err, "limit"):
		return inapplicableError("the account is at its limit of reserved IPs")
	}
	return expectStatus(err, http.StatusUnprocessableEntity)
}

// release releases an address. Until it is gone, a tag marks it as the run's, so that any cleanup finds it even without a holder.
func (m *move) release(ctx context.Context, address string) error {
	marker := m.balancerTag() + ":ip:" + strings.ReplaceAll(address, ".", "-")
	markErr := m.account.call(ctx, http.MethodPost, "tags", object{"name": marker}, nil)

	err := await(ctx, patience, func() error {
		deleteErr := m.account.call(ctx, http.MethodDelete, "reserved_ips/"+address, nil, nil)
		all, err := list[godo.ReservedIP](ctx, m.account, "reserved_ips?", "reserved_ips")
		if slices.ContainsFunc(all, func(ip godo.ReservedIP) bool { return ip.IP == address }) {
			return errors.Join(fmt.Errorf("%s is not released", address), deleteErr)
		}
		return err
	})
	if err != nil || markErr != nil {
		return errors.Join(err, markErr)
	}
	return m.account.call(ctx, http.MethodDelete, "tags/"+marker, nil, nil)
}
