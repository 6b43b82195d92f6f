package haproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/inventory"
)

// certificateCopies is the state of the copies that HAProxy loads in place of each Bind.Certificate.
type certificateCopies struct {
	host     tlsHost
	interval time.Duration // between updates
	binds    []Bind        // as they were applied
	hasHTTPS bool
	results  map[string]certcopy.Result // by Bind.Certificate
	next     time.Time                  // of the next update
	served   *ServedFiles
}

// newCopies returns copies that are compared with their sources at an interval.
func newCopies(host tlsHost, interval time.Duration) *certificateCopies {
	return &certificateCopies{host: host, interval: interval}
}

// refresh makes the next update due immediately.
func (c *certificateCopies) refresh() { c.next = time.Time{} }

// dueAt returns when the next update is due, if there are copies.
func (c *certificateCopies) dueAt() (time.Time, bool) { return c.next, len(c.results) > 0 }

// ServedFiles describes how HAProxy serves the certificates of Config.Binds. It is immutable.
type ServedFiles struct {
	// Binds are those of the configuration file, which names the last good copies of the certificates.
	Binds []Bind
	Files []inventory.CertificateFile
}

// copyStore returns a store whose copies the given HAProxy accepts.
func copyStore(ctx context.Context, binary, dir string) certcopy.Store {
	return certcopy.Store{Dir: dir, Check: func(file string) error { return checkCertificate(ctx, binary, file) }}
}

// checkCertificate has HAProxy check a certificate file. It writes a configuration beside it.
func checkCertificate(ctx context.Context, binary, file string) error {
	config := file + ".cfg"
	defer os.Remove(config)
	text := "defaults\n    timeout client 1s\nfrontend tried\n    bind 127.0.0.1:1 ssl crt " + file + "\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return err
	}
	return CheckFile(ctx, binary, config)
}

// localCopies returns the store of an agent that has no CheckService to keep the copies.
func (c *certificateCopies) localCopies(ctx context.Context) certcopy.Store {
	return copyStore(ctx, c.host.Binary, c.host.ConfigFile+".certificates")
}

// useCopies makes a newly applied configuration name the copies.
func (c *certificateCopies) useCopies(cfg, previous *Config) {
	if hasHTTPS := cfg.HTTPS != nil; hasHTTPS != c.hasHTTPS || !slices.Equal(cfg.Binds, c.binds) {
		c.binds, c.hasHTTPS, c.next = cfg.Binds, hasHTTPS, time.Time{}
	} else if previous != nil {
		cfg.Binds = previous.Binds
	}
}

// update refreshes the copies if that is due. It returns the binds that replace the current ones, and whether a copy has changed.
func (c *certificateCopies) update(ctx context.Context, current []Bind) (binds []Bind, isChanged bool) {
	now := c.host.Now()
	if now.Before(c.next) {
		return current, false
	}
	c.next = now.Add(c.interval)
	served, results := &ServedFiles{Binds: slices.Clone(c.binds)}, map[string]certcopy.Result{}
	for i, b := range c.binds {
		if b.Certificate == "" {
			continue
		}
		result, isDone := results[b.Certificate]
		if !isDone {
			result = c.copyCertificates(ctx, certcopy.Request{Source: b.Certificate, Now: now, Covered: c.listedNames()})
			results[b.Certificate], served.Files = result, append(served.Files, result.Files...)
		}
		isChanged = isChanged || result.IsChanged
		isSuperseded := slices.Contains(current, Bind{Address: b.Address, Certificate: defaultCertificateFile(c.host.ConfigFile)})
		if len(result.Files) > 0 {
			served.Binds[i].Certificate = result.Dir
		} else if c.hasHTTPS && (result.Dir != "" || isSuperseded) {
			served.Binds[i].Certificate = defaultCertificateFile(c.host.ConfigFile)
			result.Dir = httpsFolder(c.host.ConfigFile)
			results[b.Certificate] = result
		}
	}
	if c.results = results; len(results) > 0 && !reflect.DeepEqual(served, c.served) {
		c.served = served
	} else if len(results) == 0 {
		c.served = nil
	}
	return served.Binds, isChanged
}

// copyCertificates has the check service make the copies, so that the agent never sees keys that only root may read.
func (c *certificateCopies) copyCertificates(ctx context.Context, r certcopy.Request) certcopy.Result {
	local := c.localCopies(ctx)
	if c.host.Checker.socket == "" {
		return local.Update(r)
	}
	answer, err := c.host.Checker.ask(ctx, checkTimeout, checkRequest{Copy: &r})
	switch last := c.results[r.Source]; {
	case err == nil && answer.Copies != nil:
		return *answer.Copies
	case err != nil && (!isAbsent(err) || len(last.Files) > 0 && filepath.Dir(last.Dir) != local.Dir):
		last.IsChanged, last.Problems = false, []string{fmt.Sprintf("cannot check %s for changes: %v", r.Source, err)}
		return last
	}
	return local.Update(r)
}

// listedNames returns the names for which HAProxy finds a certificate of ingress.https when it reloads.
func (c *certificateCopies) listedNames() (names []string) {
	if !c.hasHTTPS {
		return nil
	}
	list, _ := os.ReadFile(certificateList(c.host.ConfigFile)) // it does not exist at first
	for line := range strings.Lines(string(list)) {
		_, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		names = append(names, name)
	}
	return names
}

// removeUnusedCopies deletes the copies that the previous configuration named and the loaded one does not.
func (c *certificateCopies) removeUnusedCopies(ctx context.Context, previous, loaded []string, desired []Bind) {
	for _, dir := range previous {
		isWanted := slices.ContainsFunc(desired, func(b Bind) bool { return b.Certificate == dir })
		if !certcopy.IsDir(dir) || isWanted || slices.Contains(loaded, dir) {
			continue
		}
		err := c.localCopies(ctx).Remove(dir)
		if err == nil && c.host.Checker.socket != "" {
			_, err = c.host.Checker.ask(ctx, stampTimeout, checkRequest{RemoveCopies: dir})
		}
		if err != nil && !isAbsent(err) {
			c.host.Logger.Warn("cannot remove unused copies of certificates", "directory", dir, "error", err)
		}
	}
}

// explain adds what is wrong with certificate files to the outcome of a load, which may be nil. HAProxy is given a source without
// copies as it is, and may be able to use it, so its problems count only if HAProxy names it.
func (c *certificateCopies) explain(err error) error {
	var stale error
	for _, b := range c.binds {
		result := c.results[b.Certificate]
		problems := strings.Join(result.Problems[:min(len(result.Problems), 3)], "; ")
		switch {
		case problems == "":
		case result.Dir != "":
			stale = errors.New("haproxy.certificate: " + problems + " (the last good certificates are still served)")
		case err != nil && strings.Contains(err.Error(), b.Certificate):
			return fmt.Errorf("haproxy.certificate: %s (%w)", problems, err)
		}
	}
	return cmp.Or(err, stale)
}
