package faults

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

func (c change) String() string { return c.node + " at " + clock(c.at) }

// checkReaction returns what the row expects and has not happened yet.
func (s *scene) checkReaction() error {
	var missing []error
	if s.row.address == moves && s.cloud.holder() == s.holder.Name {
		missing = append(missing, fmt.Errorf("the reserved IP is still on %s, want it moved", s.holder.Name))
	}
	if s.row.record == removed && slices.Contains(s.cloud.records(), s.victim.Public) {
		missing = append(missing, fmt.Errorf("%s still has its DNS record, want it removed", s.victim.Name))
	}
	if s.row.leadership == moves && len(s.newLeaders()) == 0 {
		missing = append(missing, fmt.Errorf("%s still leads, want another leader", s.leader.Name))
	}
	if s.row.clients != failing {
		missing = append(missing, s.checkServed(s.began))
	}
	for _, condition := range s.row.must {
		if !slices.ContainsFunc(s.pager.received(), func(p page) bool { return p.condition == condition }) {
			missing = append(missing, fmt.Errorf("no page %s has arrived", condition))
		}
	}
	return errors.Join(missing...)
}

func (s *scene) checkServed(since time.Time) error {
	return errors.Join(
		describe("clients of the reserved IP are not served", s.onReservedIP.since(since).checkServed()),
		describe("clients of the DNS name are not served", s.onName.since(since).checkServed()))
}

func describe(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

// checkRestraint returns what has happened during the fault although the row does not allow it.
func (s *scene) checkRestraint() error {
	return errors.Join(
		checkChanges("the reserved IP moved to", s.cloud.moves(s.began), s.row.address),
		checkChanges("the leadership moved to", s.newLeaders(), s.row.leadership),
		checkChanges("DNS lost the record of", s.cloud.removals(s.began), s.row.record),
		s.checkOtherRecords(), s.checkSparedClients(), s.checkPagesStayOpen())
}

// checkChanges allows one change if the row expects one, and otherwise none.
func checkChanges(what string, changes []change, expected outcome) error {
	allowed := 1
	if expected == stays || expected == kept {
		allowed = 0
	}
	if len(changes) > allowed {
		return fmt.Errorf("%s %v, want at most %d changes", what, changes, allowed)
	}
	return nil
}

func (s *scene) checkOtherRecords() error {
	for _, removal := range s.cloud.removals(s.began) {
		if s.row.record == removed && removal.node != s.victim.Name {
			return fmt.Errorf("DNS lost the record of %v, want only that of %s removed", removal, s.victim.Name)
		}
	}
	return nil
}

// checkSparedClients rejects any failed request of clients that the fault itself does not hit.
func (s *scene) checkSparedClients() error {
	var errs []error
	if s.row.clients == unaffected || s.target != s.holder {
		errs = append(errs, describe("clients of the reserved IP were affected", s.onReservedIP.since(s.began).checkNoFailure()))
	}
	if s.row.clients == unaffected {
		errs = append(errs, describe("clients of the DNS name were affected", s.onName.since(s.began).checkNoFailure()))
	}
	if s.row.clients == failing && len(s.onReservedIP.since(s.began).failures()) == 0 {
		errs = append(errs, errors.New("no request failed, so the fault had no effect"))
	}
	return errors.Join(errs...)
}

func (s *scene) checkPagesStayOpen() error {
	for _, p := range s.pager.received() {
		if slices.Contains(s.row.must, p.condition) && !p.isOpen() {
			return fmt.Errorf("this page resolved while the fault lasted: %s", p)
		}
	}
	return nil
}

// checkRecovered returns an error until the cluster is as it was before the fault, apart from the nodes' roles.
func (s *scene) checkRecovered(ended time.Time) error {
	if err := s.checkServed(ended); err != nil {
		return describe("after the fault", err)
	}
	return describe("after the fault", s.checkHealthy())
}

// checkQuietRecovery rejects a failback, and any other cost of a node's return to clients.
func (s *scene) checkQuietRecovery(ended time.Time) error {
	errs := []error{
		checkChanges("the reserved IP moved to", s.cloud.moves(ended), stays),
		checkChanges("DNS lost the record of", s.cloud.removals(ended), kept),
	}
	if s.row.clients != failing {
		errs = append(errs,
			describe("clients of the reserved IP were affected", s.onReservedIP.since(ended).checkNoFailure()),
			describe("clients of the DNS name were affected", s.onName.since(ended).checkNoFailure()))
	}
	return describe("after the fault", errors.Join(errs...))
}

var (
	// movesAddress matches advice to move the reserved IP, which cuts every open connection.
	movesAddress = regexp.MustCompile(`reserved-ip-action assign|doproxy failover|assign \S+ to`)
	// claimsOutage matches a message which says that requests fail now.
	claimsOutage = regexp.MustCompile(`clients get errors|of requests fail|(^|[.:;] )[Tt]he site is down`)
)

// lookBack is the period before a page in which the clients must agree with it.
const lookBack = 10 * time.Second

// checkPage compares a page with what the test knows: which node has the fault, and what clients got when the page arrived.
func (s *scene) checkPage(p page) error {
	wasServed := len(s.onReservedIP.between(p.at.Add(-lookBack), p.at).failures()) == 0
	wasNameServed := len(s.onName.between(p.at.Add(-lookBack), p.at).failures()) == 0
	isOfStore := strings.HasPrefix(p.key, "outage/store")
	isOfOtherNode := p.node != "" && s.victim != nil && p.node != s.victim.Name

	var problem string
	switch {
	case !slices.Contains(s.row.must, p.condition) && !slices.Contains(s.row.may, p.condition):
		problem = "is not expected"
	case movesAddress.MatchString(p.fix) && wasServed:
		problem = "advises moving a reserved IP that serves its clients"
	case claimsOutage.MatchString(p.message) && p.pool != blog && wasServed && wasNameServed:
		problem = "reports an outage while all requests succeed"
	case isOfStore && !strings.Contains(p.message, "cut off"):
		problem = "reports an outage of a working store, and does not say that its sender may be cut off"
	case isOfOtherNode && !isOfStore:
		problem = "blames a node without a fault"
	default:
		return nil
	}
	return fmt.Errorf("this page %s: %s", problem, p)
}
