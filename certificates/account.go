package certificates

import (
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// keyID identifies an account's key together with the secret that encrypts it. It stays when the secret is sealed again.
func keyID(a *inventory.ACMEAccount) string { return a.Thumbprint + string(a.Key) }

// planAccount creates the cluster's account, opens its secrets, keeps them sealed for the current members, and replaces an account whose
// secret is lost. It returns whether they are open.
func (p *planner) planAccount() (isReady bool) {
	account, a := p.State.ACMEAccount, &p.f.account
	isMissing := account == nil || keyID(account) == p.f.lost
	call := func(step Step) {
		if !a.busy && p.waitUntil(a.until) {
			p.out.Calls = append(p.out.Calls, Call{Step: step})
		}
	}
	switch {
	case account == nil && p.State.Settings.Ingress.HTTPS == nil:
		return false
	case isMissing && p.f.made != nil:
		next := *p.f.made
		if account != nil {
			next.Mod, next.Number = account.Mod, account.Number
			p.out.accountEvents = append(p.out.accountEvents, inventory.Event{Type: condition.HTTPSAccountReplaced,
				Message: "the cluster has a new ACME account, because the previous one cannot be used any more; nodes keep their valid certificates",
				Fix:     "if a CAA record names the previous account, recover it with `doproxy restore` from a backup made with --secrets"})
		}
		p.out.Account = &next
		return false
	case isMissing:
		call(StepMakeAccount)
		return false
	case p.f.opened != keyID(account):
		call(StepOpenAccount)
		return false
	case p.f.sealed != nil && string(p.f.sealed.before) == string(account.Secret):
		next := *account
		next.Secret = p.f.sealed.now
		p.out.Account = &next
	case p.NeedsSealing:
		call(StepSealAccount)
	}
	return true
}

// isRegistered says whether the account is known to an authority. If not, it is registered there.
func (p *planner) isRegistered(directory string) bool {
	account := p.State.ACMEAccount
	if account == nil || !p.isReady {
		return false
	}
	r := p.f.registered[directory]
	if r == nil {
		r = &registration{}
	}
	if known := account.Accounts[directory]; known != "" && known != r.lost {
		return true
	}
	if r.url != "" {
		if p.out.Account == nil {
			next := *account
			next.Accounts = map[string]string{}
			maps.Copy(next.Accounts, account.Accounts)
			next.Accounts[directory] = r.url
			p.out.Account = &next
		}
		return false
	}
	p.register(directory, r)
	return false
}

// register has the CA find or create the account, unless that is in progress or has failed a moment ago.
func (p *planner) register(directory string, r *registration) {
	isPlanned := slices.ContainsFunc(p.out.Calls, func(c Call) bool { return c.Step == StepRegister && c.Directory == directory })
	if !r.busy && !isPlanned && p.waitUntil(r.until) {
		p.out.Calls = append(p.out.Calls, Call{Step: StepRegister, Directory: directory})
	}
}

// httpPort returns the port by which clients reach HTTP, and so an authority: 80, unless no node serves it.
func (p *planner) httpPort() string {
	ports := map[string]bool{}
	for n := range p.State.Nodes.Values() {
		for _, at := range n.HTTP {
			u, err := url.Parse(at)
			if err != nil || u.Scheme != "http" {
				continue
			}
			if _, port, err := net.SplitHostPort(u.Host); err == nil {
				ports[port] = true
			}
		}
	}
	if len(ports) == 0 || ports["80"] {
		return "80"
	}
	var all []string
	for port := range ports {
		all = append(all, port)
	}
	return slices.Min(all)
}

// ownAddresses returns the public addresses by which clients come to the cluster.
func (p *planner) ownAddresses() []netip.Addr {
	var all []netip.Addr
	for m := range p.State.Members.Values() {
		all = append(all, m.PublicIPv4, m.PublicIPv6)
	}
	for n := range p.State.Nodes.Values() {
		all = append(all, n.PublicIPv4, n.PublicIPv6)
	}
	all = append(all, p.State.Settings.Ingress.ReservedIPs...)
	all = slices.DeleteFunc(all, func(a netip.Addr) bool { return !a.IsValid() })
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

// zonesOf returns the domains that may hold the records of a name with a star, the longest first.
func zonesOf(name string) (all []string) {
	for zone := strings.TrimPrefix(name, "*."); strings.Contains(zone, "."); {
		all = append(all, zone)
		_, zone, _ = strings.Cut(zone, ".")
	}
	return all
}

// challengeName returns the name of the record within a domain that proves a name with a star.
func challengeName(name, domain string) string {
	within := strings.TrimSuffix(strings.TrimPrefix(name, "*."), domain)
	return strings.TrimSuffix("_acme-challenge."+within, ".")
}

func accountOf(s *inventory.State, directory string, keys *keyring) Account {
	a := Account{Directory: directory, Key: keys.account, URL: s.ACMEAccount.Accounts[directory]}
	if https := s.Settings.Ingress.HTTPS; https != nil {
		a.CA, a.Email = https.DirectoryCA, https.Email
		a.EABKeyID, a.EABKey = https.EABKeyID, https.EABKey()
	}
	return a
}
