package config

import (
	"cmp"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/inventory"
)

// HTTPS is what HAProxy has to know for the certificates that the cluster gets. Beside whether it is set at all, it changes at run time.
type HTTPS struct {
	// Thumbprint is that of the account with which HAProxy answers a CA (HTTP-01). Empty: it answers none.
	Thumbprint string `option:"the ACME challenges of ingress.https" needs:"/thumbprint"`
	// Names are those whose clients are sent to HTTPS. One may begin with "*.", and is then each name right below that domain.
	Names []string
	// HSTS is how long browsers are to come to these names by HTTPS alone. 0: no HSTS.
	HSTS time.Duration `option:"ingress.https.hsts" needs:"strict-transport-security"`
	// PlainHTTP are hosts that get neither the redirect nor HSTS, even if a wildcard of Names covers them.
	PlainHTTP []string `option:"ingress.https.plain_http" needs:"-m str plain_http"`
}

// plainHTTP is the value in the HTTPS map for the hosts of HTTPS.PlainHTTP.
const plainHTTP = "plain_http"

// hstsKey is the entry of the HTTPS map with the Strict-Transport-Security header for the fast path.
const hstsKey = "/hsts"

// HTTPSEntries returns what HAProxy looks up for HTTPS: for names whose clients are sent there the header Strict-Transport-Security, or
// another word if they get none. No host has a slash, as the other keys do.
func HTTPSEntries(c *Config) map[string]string {
	table := map[string]string{}
	if c.HTTPS == nil {
		return table
	}
	if c.HTTPS.Thumbprint != "" {
		table["/thumbprint"] = c.HTTPS.Thumbprint
	}
	header := "none"
	if c.HTTPS.HSTS > 0 {
		header = "max-age=" + strconv.FormatInt(int64(c.HTTPS.HSTS/time.Second), 10)
		table[hstsKey] = header
	}
	for _, name := range c.HTTPS.Names {
		name = inventory.CanonicalHost(name)
		if domain, isStar := strings.CutPrefix(name, "*."); isStar {
			name = domain + "*/"
		}
		table[name] = header
	}
	for _, name := range c.HTTPS.PlainHTTP {
		table[inventory.CanonicalHost(name)] = plainHTTP
	}
	for i := range c.Backends {
		if b := &c.Backends[i]; b.routing().HandlesChallenges() {
			table[b.Name+"/challenge"] = "own"
		}
	}
	return table
}

// HTTPSMapPrefix begins the name of each map for HTTPS of a configuration file.
func HTTPSMapPrefix(configFile string) string { return configFile + ".https-" }

// httpsMap returns the file with the HTTPSEntries.
func (c *Config) httpsMap() SideFile {
	return newMapFile(c.File, "https", "names whose clients are sent to HTTPS, and what else HAProxy needs for it", HTTPSEntries(c))
}

// clientBinds returns where HAProxy takes clients. For a template a list of certificates is a part of Certificate, so that those that were
// written before there was one do with it.
func (c *Config) clientBinds() []Bind {
	binds := slices.Clone(c.Binds)
	for i := range binds {
		binds[i].Certificate = certcopy.BindArguments(binds[i].Certificate)
	}
	if c.HTTPS == nil {
		return binds
	}
	for i := range binds {
		if binds[i].Certificate != "" {
			binds[i].Certificate += " crt-list " + CertificateList(c.File)
		}
	}
	for _, address := range c.TLSAddresses {
		if !slices.ContainsFunc(binds, func(b Bind) bool { return b.Address == address }) {
			binds = append(binds, Bind{Address: address, Certificate: DefaultCertificateFile(c.File) + " crt-list " + CertificateList(c.File)})
		}
	}
	return binds
}

// httpsPort returns what follows a host's name in the address to which clients are sent: nothing, if HAProxy takes TLS at the usual port.
func httpsPort(binds []Bind) string {
	port := ""
	for _, b := range binds {
		_, p, _ := net.SplitHostPort(b.Address)
		switch {
		case b.Certificate == "":
		case p == "443":
			return ""
		default:
			port = cmp.Or(port, ":"+p)
		}
	}
	return port
}

// HTTPSDir returns the folder of a configuration file. Only the agent may read it, and HAProxy's master, which is root.
func HTTPSDir(configFile string) string { return configFile + ".https" }

// CertificateList returns the crt-list of the cluster's certificates.
func CertificateList(configFile string) string { return filepath.Join(HTTPSDir(configFile), "list") }

// DefaultCertificateFile holds what clients get that send no SNI, or an unknown name: a copy of the first valid certificate, or the
// self-signed fallback. HAProxy also serves the copy for its own name. Earlier versions would not renew it after a downgrade, so the
// file must not be their stand-in.crt. HAProxy cannot replace a file at run time whose name ends in .crt.
func DefaultCertificateFile(configFile string) string {
	return filepath.Join(HTTPSDir(configFile), "default")
}
