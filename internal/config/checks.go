package config

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	"github.com/doproxy/doproxy/inventory/secret"
	"github.com/doproxy/doproxy/server/audit"
)

// resolver turns a File into a Config: defaults, checks, files.
type resolver struct {
	*problems
	world
	file *File
	dir  string // of the file; names in it are relative to this
	// fileKeys are the keys that name a file with a text, by the key that the text could have stood at.
	fileKeys map[string]string
}

func (r *resolver) warnf(key, format string, args ...any) {
	r.warnAt(r.line(key), key, fmt.Sprintf(format, args...))
}

func (r *resolver) path(name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(r.dir, name)
}

// checks are the rules for texts of what the file says of the node itself, and of the cluster.
var checks = func() schema.Checks {
	all := maps.Clone(inventory.Checks)
	all["own_ipv4"] = ownAddress("IPv4", netip.Addr.Is4)
	all["own_ipv6"] = ownAddress("IPv6", func(a netip.Addr) bool { return a.Is6() && !a.Is4In6() })
	all["ipv4_network"] = func(s string) string {
		network, err := netip.ParsePrefix(s)
		return unless(err == nil && network.Addr().Is4(), "is not an IPv4 network: use a CIDR range such as 192.168.0.0/16")
	}
	all["droplet_id"] = func(s string) string {
		return unless(s[0] != '-', "is not a droplet ID: use this load balancer's ID from `doctl compute droplet list`")
	}
	all["tls_name"] = func(s string) string {
		_, err := netip.ParseAddr(s)
		return unless(err == nil || hostPattern.MatchString(s), "is not a hostname or IP address: use a value such as lb.example.com")
	}
	all["syslog"] = func(s string) string {
		if e, ok := errors.AsType[*inventory.ValueError](audit.CheckSyslog(s)); ok {
			return e.Fix
		}
		return ""
	}
	return all
}()

// hostPattern matches names of hosts, also those with dots.
var hostPattern = lazyregexp.New(`^[A-Za-z0-9]([A-Za-z0-9.-]{0,251}[A-Za-z0-9])?$`)

func ownAddress(family string, isOf func(netip.Addr) bool) schema.Check {
	return func(s string) string {
		a, err := netip.ParseAddr(s)
		return unless(err == nil && isOf(a) && a.Zone() == "" && !a.IsUnspecified() && !a.IsMulticast(),
			"is not an "+family+" address: use one of this machine's addresses")
	}
}

// unless returns what is wrong if ok is false.
func unless(ok bool, fix string) string {
	if ok {
		return ""
	}
	return fix
}

// checkDeclared reports what is wrong with values by the tags of their fields. Pools have other rules beside these.
func (r *resolver) checkDeclared() {
	f := *r.file
	f.Pools = nil
	f.Ingress.Normalize()
	for _, v := range checks.Violations(&f, r.has) {
		r.violation(v.Field, v)
	}
}

// resolved returns a block of the file with its defaults, and with absolute names of files.
func resolved[T any](r *resolver, block T) T {
	block = schema.WithDefaults(block)
	v := reflect.ValueOf(&block).Elem()
	fields := schema.Of(v.Type())
	for i := range fields {
		f, value := &fields[i], v.FieldByIndex(fields[i].Index)
		if infile := f.Tag.Get("infile"); infile != "" && value.IsZero() {
			value.SetString(infile)
		}
		if f.Tag.Get("path") != "" {
			value.SetString(r.path(value.String()))
		}
	}
	return block
}

// maxRead is more than any file that a configuration names may hold.
const maxRead = 4 << 20

// readFile reads a file that is one: not a pipe or a device, which may never end.
func (w world) readFile(path string) ([]byte, error) {
	info, err := w.stat(path)
	switch {
	case err != nil:
		return nil, reason(err)
	case info.IsDir():
		return nil, errors.New("it is a directory")
	case !info.Mode().IsRegular():
		return nil, errors.New("it is not a regular file")
	case info.Size() > maxRead:
		return nil, fmt.Errorf("it is %d bytes long, the limit is %d", info.Size(), maxRead)
	}
	data, err := w.read(path)
	return data, reason(err)
}

// reason takes the file's name off an error, for it is shown beside it.
func reason(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// contents of the file that a key names; ok is false after an error or if the
// key is not set.
func (r *resolver) contents(key, name string) (data []byte, ok bool) {
	if name == "" {
		return nil, false
	}
	data, err := r.readFile(r.path(name))
	if errors.Is(err, fs.ErrPermission) {
		if passed := r.credential(filepath.Base(name)); len(passed) > 0 {
			return passed, true
		}
	}
	if err != nil {
		r.addf(key, "cannot read %s: %v%s", show(r.path(name)), err, readFix(r.path(name), err)+storedSecretFix(key))
		return nil, false
	}
	r.warnOfExposure(key, name)
	return data, true
}

// readFix is what a person can do about a file that cannot be read, going on from the error.
func readFix(path string, err error) string {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return ": create the file, or correct the path"
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf(": give the agent's user access to the file and its directory, "+
			"for example with chgrp doproxy %s and chmod g+r %[1]s", path)
	}
	return ""
}

// credential returns what systemd passed to this process under a name (LoadCredential=),
// so that a file that only root reads can stay so. Nothing, or blanks alone, is none.
func (r *resolver) credential(name string) []byte {
	dir, ok := r.env("CREDENTIALS_DIRECTORY")
	if !ok || !filepath.IsAbs(dir) {
		return nil
	}
	data, err := r.readFile(filepath.Join(dir, name))
	if err != nil {
		return nil
	}
	return bytes.TrimSpace(data)
}

// secretFile is the first line of a file that only its owner should read.
func (r *resolver) secretFile(key, name string) (Secret, bool) {
	text, ok := r.secretText(key, name)
	if ok && (text == "" || strings.ContainsAny(text, "\r\n")) {
		r.addf(key, "%s must contain only the secret, on one line", show(r.path(name)))
		return "", false
	}
	return Secret(text), ok
}

// secretText is a file that only its owner should read, without space around it.
func (r *resolver) secretText(key, name string) (string, bool) {
	data, ok := r.contents(key, name)
	if !ok {
		return "", false
	}
	if info, err := r.stat(r.path(name)); err == nil && info.Mode().Perm()&0o004 != 0 {
		r.addf(key, "%s can be read by every user of this machine: run chmod o= %s", show(r.path(name)), r.path(name))
		return "", false
	}
	return secret.TextIn(data), true
}

// withoutBOM is text without the byte order mark that some editors put first.
func withoutBOM(data []byte) string { return strings.TrimPrefix(string(data), "\ufeff") }

// violation reports what the API's rules find wrong with the value of a key.
func (r *resolver) violation(key string, v inventory.Violation) {
	key = or(r.fileKeys[key], key)
	switch value := v.Value.(type) {
	case string:
		value = or(r.written[key], value)
		if value == "" {
			r.addf(key, "%s", v.Fix)
			return
		}
		r.addf(key, "%s %s", show(value), v.Fix)
	default:
		r.addf(key, "%s %s", api.Quote(value), v.Fix)
	}
}

func or(value, otherwise string) string {
	if value == "" {
		return otherwise
	}
	return value
}

// off is what a key says to do without something that has a default.
const off = "off"

// inHAProxy says whether HAProxy's configuration can hold the values of c.
func inHAProxy(c haproxy.Config) bool {
	if c.Global.AdminSocket == "" {
		c.Global.AdminSocket = "/x"
	}
	return c.Validate() == nil
}

// haproxyPath is a file name that goes into HAProxy's configuration.
func (r *resolver) haproxyPath(key, name string) string {
	path := r.path(name)
	if path != "" && !inHAProxy(haproxy.Config{Global: haproxy.Global{Log: filepath.Clean(path)}}) {
		r.addf(key, "%s is not allowed in HAProxy's configuration: use a path of letters, digits and ._-+@/", show(path))
		return ""
	}
	return path
}

func (r *resolver) socketPath(key, name string) string {
	path := filepath.Clean(r.path(name))
	if err := haproxy.CheckSocketPath(path); err != nil {
		r.addf(key, "%s %v", show(path), err)
	}
	return path
}

// address checks an address to listen on and says whether it is loopback. What is
// wrong with it is shown with an example, host:port.
func (r *resolver) address(key, value, example string) (loopback, ok bool) {
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		r.addf(key, "%s is not an address: use host:port, such as %s", show(value), example)
		return false, false
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || port != strconv.FormatUint(n, 10) {
		r.addf(key, "%s has an invalid port: use 1 to 65535", show(value))
		return false, false
	}
	if host == "localhost" {
		return true, true
	}
	if host == "" {
		return false, true
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		like, _, _ := net.SplitHostPort(example)
		r.addf(key, "%s does not start with an IP address: use a value such as %s", show(value), net.JoinHostPort(like, port))
		return false, false
	}
	return a.Unmap().IsLoopback(), true
}

var tokenPattern = lazyregexp.New(`^[A-Za-z0-9._~+/=-]{8,512}$`) // RFC 6750, b64token
