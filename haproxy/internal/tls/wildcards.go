package tls

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// HAProxy chooses a certificate by key type first, ECDSA before RSA, and only then prefers an exact name. So the list entry of an ECDSA
// wildcard excludes each name that has an RSA certificate: "*.example.com !a.example.com".

// maxFilterBytes keeps an entry within one runtime command, and below the 2048 words at which HAProxy would not start.
const maxFilterBytes = 10000

// rsaNames are the exact names that have a valid RSA certificate, with its expiry.
type rsaNames map[string]time.Time

// rsaNames returns the names that no wildcard may hide. A name whose certificate is expired or not loaded is left to the wildcard.
func (c *Sites) rsaNames(now time.Time) rsaNames {
	names := rsaNames{}
	add := func(name string, loaded runtime.LoadedCertificate) {
		isValidRSA := loaded.IsRSA && certcopy.IsValid(loaded.Begins, loaded.Ends, now)
		if isValidRSA && config.IsHostName(name) {
			names[name] = loaded.Ends
		}
	}

	for _, wanted := range c.desired.All {
		if file := certificateFile(c.host.ConfigFile, wanted.Name); c.listed[file] != "" && !c.hasOther(wanted.Name) {
			add(wanted.Name, c.has[file])
		}
	}
	for _, loaded := range c.copied {
		for _, name := range loaded.Names {
			add(name, loaded)
		}
	}
	return names
}

// isAnyHiddenBy reports whether HAProxy would prefer an unfiltered certificate for one of the names.
func (n rsaNames) isAnyHiddenBy(other runtime.LoadedCertificate) bool {
	if other.IsRSA {
		return false
	}
	for host := range n {
		if slices.ContainsFunc(other.Names, func(name string) bool { return inventory.CoversHost(name, host) }) {
			return true
		}
	}
	return false
}

// filters returns the SNI filters of a name's list entry.
func (c *Sites) filters(name string, names rsaNames) string {
	if !strings.HasPrefix(name, "*.") || c.has[certificateFile(c.host.ConfigFile, name)].IsRSA {
		return name
	}
	var filters strings.Builder
	filters.WriteString(name)
	for host := range lists.ByKey(names) {
		if inventory.CoversHost(name, host) && filters.Len() < maxFilterBytes {
			filters.WriteString(" !" + host)
		}
	}
	return filters.String()
}

// convergeFilters updates the filters of the worker's list entries. An error means that HAProxy does not respond.
func (c *Sites) convergeFilters(ctx context.Context, names rsaNames) error {
	for _, wanted := range c.desired.All {
		file := certificateFile(c.host.ConfigFile, wanted.Name)
		filters := c.filters(wanted.Name, names)
		if c.listed[file] == "" || c.listed[file] == filters {
			continue
		}

		err := c.host.Client.RelistCertificate(ctx, config.CertificateList(c.host.ConfigFile), file, filters)
		if _, isRejected := errors.AsType[*runtime.CommandError](err); isRejected {
			c.host.Logger.Warn("cannot change which names get a certificate", "name", wanted.Name, "error", err)
			c.wakeAt(c.host.Now().Add(retryCertificate))
			continue
		}
		if err != nil {
			return err
		}
		c.listed[file] = filters
	}
	return nil
}
