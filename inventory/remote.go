package inventory

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Values of Backend.RemoteAddress: where nodes reach the droplets of other regions than their own.
const (
	// RemotePublic is the public address.
	RemotePublic = "public"
	// RemotePrivate is the private one, which the regions' VPCs must route.
	RemotePrivate = "private"
)

// RemoteAddresses are the values of Backend.RemoteAddress, the default first.
var RemoteAddresses = schema.OneOf[Backend]("remote_address")

// Values of Backend.Locality: how nodes treat the droplets of other regions than their own.
const (
	// LocalityNone treats them like all others.
	LocalityNone = "none"
	// LocalityPrefer gives them a small part of their weight, which is RemoteWeight.
	LocalityPrefer = "prefer"
	// LocalityBackup sends them requests only while no droplet of the node's own region is up.
	LocalityBackup = "backup"
)

// Localities are the values of Backend.Locality, the default first.
var Localities = schema.OneOf[Backend]("locality")

// RemoteShare is by how much a server's weight is divided on the nodes of other regions, if they favour their own. A server that gets
// a tenth is still known to work when it is needed.
const RemoteShare = 10

// RemoteWeight returns the weight that a server has on the nodes of other regions with LocalityPrefer. It is never less than
// MinWeight, unless the server has less in its own region.
func RemoteWeight(weight int) int {
	return max(min(weight, MinWeight), (weight+RemoteShare/2)/RemoteShare)
}

// HasRegion says whether droplets of the template may be in a region.
func (t *Template) HasRegion(region string) bool {
	for i := range t.Variants {
		if cmp.Or(t.Variants[i].Region, t.Region) == region {
			return true
		}
	}
	return len(t.Variants) == 0 && t.Region == region
}

// HTTP2 is the value of Backend.Protocol for droplets that speak HTTP/2.
const HTTP2 = "h2"

// BackendTLS says how nodes make sure that they talk to a pool's droplets.
type BackendTLS struct {
	// CA has the certificates of the authorities that sign those of the droplets, as PEM.
	CA string `json:"ca" file:"ca_file"`
	// ServerName is the name that is in the certificate of each droplet.
	ServerName string `json:"server_name" none:"" check:"server_name" fold:"host"`
	// AcceptAny takes every certificate, so that whoever can answer in a droplet's place can read the requests.
	AcceptAny bool `json:"accept_any,omitempty"`
	// SystemCA trusts the CAs of the load balancer's operating system, in place of CA.
	SystemCA bool `json:"system_ca,omitempty"`
}

// MaxCA is the most bytes that BackendTLS.CA may have.
const MaxCA = 64 << 10

// CheckCA says why HAProxy could not verify certificates by these authorities. Only certificates may be in the text: it is
// no secret, and everyone who may see the pool sees it.
func CheckCA(text string) error {
	if text == "" {
		return errors.New("is missing: specify the PEM certificate of the CA that signs the droplets' certificates")
	}
	if len(text) > MaxCA {
		return fmt.Errorf("is longer than %d bytes: omit CAs that sign no droplet's certificate", MaxCA)
	}
	rest := []byte(text)
	for n := 0; ; n++ {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		switch {
		case block == nil && n == 0:
			return errors.New("has no certificate: use PEM, which begins with -----BEGIN CERTIFICATE-----")
		case block == nil && n < strings.Count("\n"+text, "\n-----BEGIN "): // Go skips such a block, but HAProxy rejects the file
			return errors.New("has a truncated or malformed PEM block: copy the certificates again")
		case block == nil:
			return nil
		case block.Type != "CERTIFICATE":
			return fmt.Errorf("has a %s: it must contain only certificates", strings.ToLower(block.Type))
		}
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return fmt.Errorf("has a certificate that cannot be read: %w", err)
		}
	}
}

// UsesPublicAddresses says whether nodes reach droplets of other regions by their public addresses. They do so in plain text
// only if the operator has said that they may. Otherwise the private addresses are all that is left, whether routed or not.
func (b *Backend) UsesPublicAddresses() bool {
	return b.RemoteAddress != RemotePrivate && (b.TLS != nil || b.PlaintextOverInternet)
}

// IsExposed says whether nodes may send requests over the internet in plain text.
func (b *Backend) IsExposed() bool {
	return b.PlaintextOverInternet && b.UsesPublicAddresses() && b.TLS == nil
}

// IsRemote says whether a droplet is in another region than a node. It is false while one of the two is not known.
func (d *Droplet) IsRemote(region string) bool {
	return region != "" && d.Region != "" && d.Region != region
}

// Regions are those in which a template's droplets may be, sorted.
func (t *Template) Regions() []string {
	var regions []string
	for _, v := range t.Resolve() {
		regions = append(regions, v.Region)
	}
	return lists.Set(regions)
}

// RemoteViolation returns what keeps nodes from reaching droplets in several regions, or nil. The field is one of the backend.
func RemoteViolation(t *Template, b *Backend) *Violation {
	regions := t.Regions()
	if len(regions) < 2 || b.RemoteAddress == RemotePrivate || b.UsesPublicAddresses() {
		return nil
	}
	return &Violation{Field: "tls", Value: "", Fix: fmt.Sprintf("is missing, and the pool has droplets in %s: nodes would send requests to "+
		"other regions over the internet in plain text. Set backend.tls (a CA and a server name), "+
		"or set backend.remote_address to private if the VPCs of these regions are peered, "+
		"or allow it with backend.plaintext_over_internet", strings.Join(regions, ", "))}
}
