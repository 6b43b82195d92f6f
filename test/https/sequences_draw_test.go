package https_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// Only example.com has its DNS at DigitalOcean, so the CA issues no wildcard for example.org.
var (
	drawnHosts = []string{"example.com", "a.example.com", "b.example.com", "a.example.org"}
	drawnNames = append([]string{wildcard, wildcard, "*.example.org"}, drawnHosts...)
)

// operator changes a site at random.
type operator struct {
	*cluster

	random                   *rand.Rand
	hosts, redirected, names []string
	isDNSBroken              bool
}

// action is what an operator did. outputs has the warnings of a command and of its dry run, and is empty if only time passed.
type action struct {
	text    string
	outputs []string
}

func pick[T any](o *operator, from ...T) T { return from[o.random.IntN(len(from))] }

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(other string) bool { return other == name })
}

func toggle(names []string, name string) []string {
	if slices.Contains(names, name) {
		return without(names, name)
	}
	return append(names, name)
}

func yamlList(names []string) string {
	return strings.ReplaceAll(fmt.Sprintf("%q", names), " ", ", ")
}

func (o *operator) act() action {
	return pick(o, o.toggleHost, o.rename, o.toggleName, o.listHostsOrNone, o.addOwn, o.addOwn, o.deleteOwn, o.deleteOwn, o.wait, o.wait, o.toggleDNS)()
}

func (o *operator) applyFile() action {
	https := "names: " + yamlList(o.names)
	backend := "hosts: " + yamlList(o.hosts) + ", redirect_hosts: " + yamlList(o.redirected)
	return action{"apply " + https + ", " + backend, o.applySite(https, backend)}
}

func (o *operator) toggleHost() action {
	host := pick(o, without(drawnHosts, o.hosts[0])...)
	o.hosts = toggle(o.hosts, host)
	o.redirected = without(o.redirected, host)
	return o.applyFile()
}

func (o *operator) rename() action {
	host := pick(o, without(drawnHosts, o.hosts[0])...)
	o.redirected = append(without(o.redirected, host), o.hosts[0])
	o.hosts = append([]string{host}, without(o.hosts[1:], host)...)
	return o.applyFile()
}

func (o *operator) toggleName() action {
	o.names = toggle(o.names, pick(o, drawnNames...))
	return o.applyFile()
}

func (o *operator) listHostsOrNone() action {
	if len(o.names) == 0 {
		o.names = slices.Clone(o.hosts)
	} else {
		o.names = nil
	}
	return o.applyFile()
}

func (o *operator) addOwn() action {
	names := []string{pick(o, drawnNames...), pick(o, drawnNames...)}
	c := own{
		names: lists.Set(names[:pick(o, 1, 2)]), life: pick(o, day, 5*day, 365*day),
		isRSA: pick(o, true, false), isUntrusted: pick(o, true, false, false),
	}
	text := fmt.Sprintf("add %v for %s (RSA: %t, untrusted: %t)", c.names, c.life, c.isRSA, c.isUntrusted)
	return action{text, o.change("https", "add", replacing, o.issue(c))}
}

func (o *operator) deleteOwn() action {
	names := o.State().CustomNames()
	if len(names) == 0 {
		return o.addOwn()
	}
	name := pick(o, names...)
	return action{"delete " + name, o.change("https", "delete", name, "--yes")}
}

func (o *operator) wait() action {
	d := pick(o, 2*day, 8*day)
	o.Skip(d)
	time.Sleep(orderTime)
	return action{text: "wait " + d.String()}
}

// toggleDNS stalls or resumes the orders of exact names.
func (o *operator) toggleDNS() action {
	o.isDNSBroken = !o.isDNSBroken
	if o.isDNSBroken {
		o.setFault("locate", errNoRecord)
		return action{text: "break DNS"}
	}
	o.setFault("locate", nil)
	o.Skip(time.Minute) // a new leader repeats every check immediately
	time.Sleep(orderTime)
	return action{text: "repair DNS"}
}
