package tls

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
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Copies is the state of the copies that HAProxy loads in place of each Bind.Certificate.
type Copies struct {
	host     Host
	interval time.Duration // between updates
	binds    []config.Bind // as they were applied
	hasHTTPS bool
	results  map[string]certcopy.Result // by Bind.Certificate
	next     time.Time                  // of the next update
	Served   *ServedFiles
}

// NewCopies returns copies that are compared with their sources at an interval.
func NewCopies(host Host, interval time.Duration) *Copies {
	return &Copies{host: host, interval: interval}
}

// Refresh makes the next update due immediately.
func (c *Copies) Refresh() { c.next = time.Time{} }

// DueAt returns when the next update is due, if there are copies.
func (c *Copies) DueAt() (time.Time, bool) { return c.next, len(c.results) > 0 }

// ServedFiles describes how HAProxy serves the certificates of Config.Binds. It is immutable.
type ServedFiles struct {
	// Binds are those of the configuration file, which names the last good copies of the certificates.
	Binds []config.Bind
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
	return process.CheckFile(ctx, binary, config)
}

// localCopies returns the store of an agent that has no CheckService to keep the copies.
func (c *Copies) localCopies(ctx context.Context) certcopy.Store {
	return copyStore(ctx, c.host.Binary, c.host.ConfigFile+".certificates")
}

// Use makes a newly applied configuration name the copies.
func (c *Copies) Use(cfg, previous *config.Config) {
	if hasHTTPS := cfg.HTTPS != nil; hasHTTPS != c.hasHTTPS || !slices.Equal(cfg.Binds, c.binds) {
		c.binds, c.hasHTTPS, c.next = cfg.Binds, hasHTTPS, time.Time{}
	} else if previous != nil {
		cfg.Binds = previous.Binds
	}
}

// Update refreshes the copies if that is due. It returns the binds that replace the current ones, and whether a copy has changed.
func (c *Copies) Update(ctx context.Context, current []config.Bind) (binds []config.Bind, isChanged bool) {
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
		isSuperseded := slices.Contains(current, config.Bind{Address: b.Address, Certificate: config.DefaultCertificateFile(c.host.ConfigFile)})
		if len(result.Files) > 0 {
			served.Binds[i].Certificate = result.BindPath()
		} else if c.hasHTTPS && (result.Dir != "" || isSuperseded) {
			served.Binds[i].Certificate = config.DefaultCertificateFile(c.host.ConfigFile)
			result.Dir = config.HTTPSDir(c.host.ConfigFile)
			results[b.Certificate] = result
		}
	}
	if c.results = results; len(results) > 0 && !reflect.DeepEqual(served, c.Served) {
		c.Served = served
	} else if len(results) == 0 {
		c.Served = nil
	}
	return served.Binds, isChanged
}

// copyCertificates has the check service make the copies, so that the agent never sees keys that only root may read.
func (c *Copies) copyCertificates(ctx context.Context, r certcopy.Request) certcopy.Result {
	local := c.localCopies(ctx)
	if c.host.Checker.Socket == "" {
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
func (c *Copies) listedNames() (names []string) {
	if !c.hasHTTPS {
		return nil
	}
	list, _ := os.ReadFile(config.CertificateList(c.host.ConfigFile)) // it does not exist at first
	for line := range strings.Lines(string(list)) {
		_, filters, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, _, _ := strings.Cut(filters, " ")
		names = append(names, name)
	}
	return names
}

// RemoveUnused deletes the copies that the previous configuration named and the loaded one does not.
func (c *Copies) RemoveUnused(ctx context.Context, previous, loaded []string, desired []config.Bind) {
	loaded = lists.Map(loaded, certcopy.DirOf)
	for _, dir := range lists.Map(previous, certcopy.DirOf) {
		isWanted := slices.ContainsFunc(desired, func(b config.Bind) bool { return certcopy.DirOf(b.Certificate) == dir })
		if !certcopy.IsDir(dir) || isWanted || slices.Contains(loaded, dir) {
			continue
		}
		err := c.localCopies(ctx).Remove(dir)
		if err == nil && c.host.Checker.Socket != "" {
			_, err = c.host.Checker.ask(ctx, stampTimeout, checkRequest{RemoveCopies: dir})
		}
		if err != nil && !isAbsent(err) {
			c.host.Logger.Warn("cannot remove unused copies of certificates", "directory", dir, "error", err)
		}
	}
}

// Explain adds what is wrong with certificate files to the outcome of a load, which may be nil. HAProxy is given a source without
// copies as it is, and may be able to use it, so its problems count only if HAProxy names it.
func (c *Copies) Explain(err error) error {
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
