package inventory

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

var (
	// HAProxy takes a pattern that begins with a hyphen for a flag.
	hostPattern = lazyregexp.New(`^(\*\.)?[a-zA-Z0-9_]([a-zA-Z0-9_-]*[a-zA-Z0-9_])?(\.[a-zA-Z0-9_]([a-zA-Z0-9_-]*[a-zA-Z0-9_])?)*$`)
	// What HAProxy's parser takes as one plain word in which nothing is expanded.
	pathPattern      = lazyregexp.New(`^/[\pL\pM\pN/._~!&()*+,;=:@-]{0,511}$`)
	pathQueryPattern = lazyregexp.New(`^/[a-zA-Z0-9/._~!&()*+,;=:@?-]{0,511}$`)
	variablePattern  = lazyregexp.New(`^[a-z][a-z0-9_]{0,62}$`)
	valuePattern     = lazyregexp.New(`^[a-zA-Z0-9._+@/:,=*?&~!^|-]{0,256}$`)
)

// CheckVariable says what is wrong with one of Backend.Variables. What a template
// writes where must not depend on who may set a pool's variables.
func CheckVariable(name, value string) error {
	switch {
	case !variablePattern.MatchString(name):
		return errors.New("must have a name of 1 to 63 lower-case letters, digits and _, beginning with a letter")
	case !valuePattern.MatchString(value):
		return errors.New("must be at most 256 letters, digits and ._-+@/:,=*?&~!^|")
	}
	return nil
}

// validate returns the violations as one error.
func (b *Backend) validate() error {
	var all []error
	for _, v := range Checks.Violations(b, nil) {
		all = append(all, fmt.Errorf("backend.%s: %q %s", v.Field, fmt.Sprint(v.Value), v.Fix))
	}
	return errors.Join(all...)
}

// validServer says whether a droplet can have a line in HAProxy's configuration.
func (d *Droplet) validServer() error {
	if len(d.Name) > 253 || !hostnamePattern.MatchString(d.Name) {
		return fmt.Errorf("%q is not a hostname: use letters, digits, inner hyphens and dots", d.Name)
	}
	return errors.Join(validAddress("private_ipv4", d.PrivateIPv4), validAddress("public_ipv4", d.PublicIPv4))
}

// validAddress accepts an address that is not known, or that a host can have.
func validAddress(field string, a netip.Addr) error {
	if a.IsValid() && (a.Zone() != "" || a.IsUnspecified() || a.IsMulticast() || a.Is4In6()) {
		return fmt.Errorf("%s: %q is not a valid host address", field, a)
	}
	return nil
}
