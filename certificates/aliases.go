package certificates

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// While a challenge record would hide names from a wildcard record, each of them has an alias: a CNAME record whose target the wildcard
// still covers. An alias follows changes of the wildcard, so one that is left behind resolves correctly. Its target marks it as doproxy's.

const (
	// aliasLabel begins the target of an alias.
	aliasLabel = "doproxy-acme-alias."
	// aliasAttempts is how often a step fails before it continues despite its aliases, because an expired certificate does more harm.
	aliasAttempts = 6
)

func isAlias(r cloud.DNSRecord) bool {
	return r.Type == "CNAME" && strings.HasPrefix(r.Data, aliasLabel)
}

func isChallenge(r cloud.DNSRecord) bool {
	return r.Type == "TXT" && strings.HasPrefix(strings.ToLower(r.Name)+".", "_acme-challenge.")
}

// isAliasContended reports whether a step waits for another name's change of the aliases that they may share. Otherwise one order could
// remove an alias between another's check of it and the creation of its challenge record.
func (p *planner) isAliasContended(step Step, c *inventory.SiteCertificate) bool {
	changesAliases := func(s Step) bool { return s == StepPublish || s == StepClean }
	if !changesAliases(step) {
		return false
	}
	shared := namesBetween(c.Name, c.Record.Domain)
	contends := func(s Step, name string) bool {
		return changesAliases(s) && slices.ContainsFunc(zonesOf(name), func(zone string) bool { return slices.Contains(shared, zone) })
	}

	for name, facts := range p.f.names {
		if facts.busy && contends(facts.step, name) {
			return true
		}
	}
	return slices.ContainsFunc(p.out.Calls, func(q Call) bool { return contends(q.Step, q.Name) })
}

// publishWithAliases creates a challenge record after its aliases.
func (c *controller) publishWithAliases(ctx context.Context, q Call) (int64, error) {
	if q.failures < aliasAttempts {
		if err := c.addAliases(ctx, q.Name, q.About.Record.Domain); err != nil {
			return 0, err
		}
	}
	return c.publish(ctx, *q.About.Record)
}

// cleanWithAliases deletes a challenge record, and then its aliases.
func (c *controller) cleanWithAliases(ctx context.Context, q Call, term time.Duration) error {
	if err := c.clean(ctx, *q.About.Record, term); err != nil {
		return err
	}
	if err := c.removeAliases(ctx, q.Name, *q.About.Record); err != nil && q.failures < aliasAttempts {
		return err
	}
	return nil
}

// recordsAround returns the records of a zone, or none if the challenge of a certificate's name cannot hide anything in it.
func (c *controller) recordsAround(ctx context.Context, name, zone string) ([]cloud.DNSRecord, error) {
	lister, canList := c.Texts.(zoneLister)
	if !canList || strings.TrimPrefix(name, "*.") == zone {
		return nil, nil
	}
	records, err := lister.AllRecords(ctx, zone)
	if errors.Is(err, cloud.ErrNotFound) {
		return nil, nil
	}
	return records, err
}

// aliasNames returns the names below parent that a certificate's challenge record can hide. One alias hides the other names until they
// have theirs, so the certificate's own name is first.
func aliasNames(name, parent string) []string {
	others := namesBetween(strings.TrimPrefix(name, "*."), parent)
	return append([]string{name}, slices.DeleteFunc(others, func(other string) bool { return other == name })...)
}

// addAliases creates the missing aliases for a certificate's name.
func (c *controller) addAliases(ctx context.Context, name, zone string) error {
	records, err := c.recordsAround(ctx, name, zone)
	if err != nil {
		return err
	}
	parent := wildcardParent(strings.TrimPrefix(name, "*."), zone, records)
	if parent == "" {
		return nil
	}

	for _, hidden := range aliasNames(name, parent) {
		alias := cloud.DNSRecord{Type: "CNAME", Name: strings.TrimSuffix(hidden, "."+zone), Data: aliasLabel + parent + ".", TTL: textTTL}
		if slices.ContainsFunc(records, func(r cloud.DNSRecord) bool { return r.Name == alias.Name }) {
			continue
		}
		if _, err := c.Texts.CreateRecord(ctx, zone, alias); err != nil {
			return err
		}
	}
	return nil
}

// removeAliases deletes the aliases for a certificate's name that no other challenge record needs.
func (c *controller) removeAliases(ctx context.Context, name string, ended inventory.ChallengeRecord) error {
	records, err := c.recordsAround(ctx, name, ended.Domain)
	if err != nil {
		return err
	}

	for _, hidden := range slices.Backward(aliasNames(name, ended.Domain)) {
		within := strings.TrimSuffix(hidden, "."+ended.Domain)
		i := slices.IndexFunc(records, func(r cloud.DNSRecord) bool { return isAlias(r) && r.Name == within })
		needsAlias := func(r cloud.DNSRecord) bool {
			isOtherChallenge := isChallenge(r) && r.Data != ended.Data
			return isOtherChallenge && strings.HasSuffix(r.Name, "."+strings.TrimPrefix(within, "*."))
		}
		if i < 0 || slices.ContainsFunc(records, needsAlias) {
			continue
		}
		if err := c.Texts.DeleteRecord(ctx, ended.Domain, records[i].ID); err != nil && !errors.Is(err, cloud.ErrNotFound) {
			return err
		}
	}
	return nil
}
