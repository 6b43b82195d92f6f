package tls

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// CertificateProblem says what is wrong with the certificate of a name.
type CertificateProblem struct {
	// Reason is why HAProxy has not the one that it was to get, or would lose it with a restart. Empty: it was to get none.
	Reason string
	// IsMissing says that clients are served none for the name, not even a previous one.
	IsMissing bool
}

// Desired are the certificates to serve, and the function that receives their problems.
type Desired struct {
	All    []*Certificate
	Report func(problems map[string]CertificateProblem)
	// reported is what report was last called with; nil: it was not.
	reported map[string]CertificateProblem
}

// Sites is what is known of the certificates that the cluster gets.
type Sites struct {
	host    Host
	desired *Desired // nil before the first SetCertificates
	// isServed says that the worker has read the list of certificates with its configuration. listed is what it has of that: names by file.
	// has are the cluster's certificates that it has loaded, by file.
	isServed bool
	listed   map[string]string
	has      map[string]runtime.LoadedCertificate
	worker   int // that was asked
	// others are the names for which the operator has brought valid certificates: these are served.
	others []string
	// supplied are the operator's certificates that HAProxy has, valid or not.
	supplied []runtime.LoadedCertificate
	// copied are those of supplied that come from Bind.Certificate, and so share their listeners with the list.
	copied []runtime.LoadedCertificate
	// written are the files that are known to have a desired certificate.
	written map[string]writtenCertificate
	failed  map[string]failedCertificate // by name
	isTidy  bool                         // nothing is in the folder that does not belong there

	next time.Time // when there may be something to do; zero: now
}

type writtenCertificate struct {
	content string
	stamp   FileStamp
}

type failedCertificate struct {
	content, reason string
	retryAt         time.Time
}

const (
	// certificateSlice is how long certificates are loaded before other changes have their turn.
	certificateSlice = 50 * time.Millisecond
	// retryCertificate is the time from a failed attempt to load one to the next.
	retryCertificate = 30 * time.Second
	// certificateInterval is the time between two looks at certificates if nothing has changed.
	certificateInterval = time.Hour
)

// NewSites returns the certificates of a HAProxy that has not been audited yet.
func NewSites(host Host) *Sites {
	return &Sites{host: host, written: map[string]writtenCertificate{}, failed: map[string]failedCertificate{}}
}

// Set replaces the desired certificates.
func (c *Sites) Set(want *Desired) {
	c.desired, c.next, c.isTidy = want, time.Time{}, false
}

// Disable records that HTTPS is off.
func (c *Sites) Disable() { c.isServed, c.worker = false, 0 }

// DueAt returns when Converge has to run next, if it has to.
func (c *Sites) DueAt() (time.Time, bool) { return c.next, c.desired != nil && c.isServed }

// Audit asks HAProxy which certificates it has, and returns in what they are not as they were left.
func (c *Sites) Audit(ctx context.Context, worker int) (drift []config.Drift, err error) {
	listed, isServed, err := c.host.Client.CertificateList(ctx, config.CertificateList(c.host.ConfigFile))
	if err != nil {
		return nil, err
	}
	isSame := c.worker == worker && c.isServed == isServed
	if isSame && !maps.Equal(listed, c.listed) {
		drift = append(drift, config.Drift{Subject: config.CertificateList(c.host.ConfigFile), Message: "certificates were added or removed"})
		isSame = false
	}
	for file, written := range c.written {
		if stamps, _ := stampFiles([]string{file}); stamps[file] != written.stamp {
			drift = append(drift, config.Drift{Subject: file, Message: "the file is missing or was modified externally"})
			delete(c.written, file)
			c.next = time.Time{}
		}
	}
	if isSame {
		return drift, nil
	}
	loaded, err := c.host.Client.Certificates(ctx)
	if err != nil {
		return nil, err
	}
	c.recordLoaded(loaded)
	c.listed, c.isServed, c.worker, c.next = listed, isServed, worker, time.Time{}
	return drift, nil
}

// recordLoaded sorts the certificates that HAProxy has by their source.
func (c *Sites) recordLoaded(loaded map[string]runtime.LoadedCertificate) {
	c.has = make(map[string]runtime.LoadedCertificate, len(loaded))
	c.supplied, c.copied = nil, nil
	for file, certificate := range loaded {
		if filepath.Dir(file) == config.HTTPSDir(c.host.ConfigFile) {
			c.has[file] = certificate
			continue
		}
		c.supplied = append(c.supplied, certificate)
		if certcopy.IsDir(filepath.Dir(file)) {
			c.copied = append(c.copied, certificate)
		}
	}
}

// Converge gives HAProxy certificates that it lacks, and removes those that are not desired any more, as many as it can
// before others have their turn. isCurrent means that the worker runs the desired configuration. An error means that it does not respond.
func (c *Sites) Converge(ctx context.Context, worker int, isCurrent bool) error {
	now := c.host.Now()
	if c.desired == nil || now.Before(c.next) {
		return nil
	}
	if c.worker != worker { // it may have the list, and was not asked yet
		if _, err := c.Audit(ctx, worker); err != nil {
			return err
		}
	}
	if !c.isServed {
		if isCurrent {
			c.next = now.Add(certificateInterval)
			c.reportCertificates(c.unserved())
		}
		return nil
	}
	handover := c.findOthers(now)
	isDone, err := c.loadAll(ctx)
	if err != nil || !isDone {
		return err
	}
	c.next = handover
	if err := c.convergeSelection(ctx, now, isCurrent); err != nil {
		c.next = time.Time{}
		return err
	}
	if slices.ContainsFunc(c.supplied, func(b runtime.LoadedCertificate) bool { return !certcopy.IsValid(b.Begins, b.Ends, now) }) {
		c.host.RefreshCopies() // it may have a replacement now
	}
	problems := map[string]CertificateProblem{}
	for _, certificate := range c.desired.All {
		f, isFailed := c.failed[certificate.Name]
		if isFailed && f.retryAt.Before(c.next) {
			c.next = f.retryAt
		}
		isMissing := c.listed[certificateFile(c.host.ConfigFile, certificate.Name)] == "" && !c.hasOther(certificate.Name)
		if isFailed || isMissing {
			problems[certificate.Name] = CertificateProblem{f.reason, isMissing}
		}
	}
	c.reportCertificates(problems)
	return nil
}

// convergeSelection has HAProxy choose the right one of its certificates for each name. A wildcard covers a name again before the
// name's own certificate is removed.
func (c *Sites) convergeSelection(ctx context.Context, now time.Time, isCurrent bool) error {
	names := c.rsaNames(now)
	for _, ends := range names {
		c.wakeAt(ends.Add(-certcopy.Handover))
	}

	if err := c.convergeFilters(ctx, names); err != nil {
		return err
	}
	if err := c.removeCertificates(ctx, isCurrent); err != nil {
		return err
	}
	return c.convergeDefaultCertificate(ctx, names)
}

// findOthers updates others, and returns when to do so again.
func (c *Sites) findOthers(now time.Time) (next time.Time) {
	c.others, next = nil, now.Add(certificateInterval)
	for _, b := range c.supplied {
		if !certcopy.IsValid(b.Begins, b.Ends, now) {
			continue
		}
		c.others = append(c.others, b.Names...)
		if at := b.Ends.Add(-certcopy.Handover); at.Before(next) {
			next = at
		}
	}
	return next
}

// wakeAt has the certificates converge again no later than t.
func (c *Sites) wakeAt(t time.Time) {
	if t.Before(c.next) {
		c.next = t
	}
}

// unserved says of each name that HAProxy cannot have its certificate.
func (c *Sites) unserved() map[string]CertificateProblem {
	problems := map[string]CertificateProblem{}
	for _, certificate := range c.desired.All {
		problems[certificate.Name] = CertificateProblem{"HAProxy's configuration does not use the certificate list: no address accepts " +
			"TLS, or your custom template lacks \"ssl crt {{ .Certificate }}\"", true}
	}
	return problems
}

func (c *Sites) reportCertificates(problems map[string]CertificateProblem) {
	want := c.desired
	if want.reported != nil && maps.Equal(problems, want.reported) {
		return
	}
	for name, problem := range lists.ByKey(problems) {
		if reason := problem.Reason; reason != "" && want.reported[name].Reason != reason {
			c.host.Logger.Warn("haproxy lacks a certificate", "name", name, "reason", reason)
		}
	}
	want.reported = problems
	want.Report(maps.Clone(problems))
}

// loadAll gives HAProxy the certificates that it lacks, and lists those that it accepts on disk. isDone is false if there are more.
func (c *Sites) loadAll(ctx context.Context) (isDone bool, err error) {
	began := time.Now()
	var added []*Certificate
	isDone = true
	for _, certificate := range c.desired.All {
		if time.Since(began) > certificateSlice {
			isDone = false
			break
		}
		if c.listed[certificateFile(c.host.ConfigFile, certificate.Name)] == "" {
			added = append(added, certificate)
		}
		reason, err := c.load(ctx, certificate)
		if err != nil {
			return false, err
		}
		c.recordFailure(certificate, reason, c.host.Now())
	}
	if err := c.listCertificates(); err != nil {
		for _, certificate := range added {
			c.recordFailure(certificate, err, c.host.Now())
		}
	}
	return isDone, nil
}

// load has HAProxy serve a certificate, and only then writes it to disk. reason is why one of the two failed; an error says that HAProxy
// does not respond.
func (c *Sites) load(ctx context.Context, certificate *Certificate) (reason, err error) {
	now, file := c.host.Now(), certificateFile(c.host.ConfigFile, certificate.Name)
	// The fingerprint identifies the leaf. Only the file shows which chain HAProxy has accepted with it.
	hasLeaf := c.has[file].Fingerprint == certificate.Fingerprint && c.listed[file] != ""
	if certificate.Content == "" || hasLeaf && c.written[file].content == certificate.Content || c.hasOther(certificate.Name) {
		return nil, nil
	}
	if f := c.failed[certificate.Name]; f.content == certificate.Content && now.Before(f.retryAt) {
		return errStillFailed, nil
	}
	if !hasLeaf || !c.isOnDisk(certificate) {
		if reason := certificate.Check(now); reason != nil {
			return reason, nil
		}
		err := c.serve(ctx, file, certificate)
		refusal := new(runtime.CommandError)
		switch {
		case errors.As(err, &refusal):
			reason = errors.New("HAProxy rejected the certificate: " + strings.Join(strings.Fields(refusal.Answer), " "))
			if c.isOnDisk(certificate) {
				reason = errors.Join(reason, c.Quarantine(file, reason))
			}
			return reason, nil
		case errors.Is(err, runtime.ErrTooLong):
			return c.loadByReload(ctx, certificate), nil
		case err != nil:
			return nil, err
		}
	}
	if err := c.writeCertificate(certificate); err != nil {
		return fmt.Errorf("HAProxy serves the certificate but would lose it on restart: %w", err), nil
	}
	return nil, nil
}

// serve gives the worker a certificate and lists it there. HAProxy checks the chain only of a certificate that is listed.
func (c *Sites) serve(ctx context.Context, file string, certificate *Certificate) error {
	if err := c.host.Client.SetCertificate(ctx, file, certificate.Content, c.has[file].Fingerprint == ""); err != nil {
		return err
	}
	c.has[file] = certificate.describe()
	if c.listed[file] == "" {
		if err := c.host.Client.ListCertificate(ctx, config.CertificateList(c.host.ConfigFile), file, certificate.Name); err != nil {
			return err
		}
		c.listed[file] = certificate.Name
	}
	return nil
}

func (c *Sites) writeCertificate(certificate *Certificate) error {
	file := certificateFile(c.host.ConfigFile, certificate.Name)
	if before, err := os.ReadFile(file); err != nil || string(before) != certificate.fileContent() {
		if err := writeSecret(file, []byte(certificate.fileContent())); err != nil {
			return err
		}
	}
	stamps, _ := stampFiles([]string{file})
	c.written[file] = writtenCertificate{certificate.Content, stamps[file]}
	return nil
}

// loadByReload has HAProxy read a certificate from disk that is too long for a command. HAProxy has checked it before, since it would not
// start with one that it rejects.
func (c *Sites) loadByReload(ctx context.Context, certificate *Certificate) error {
	tried := filepath.Join(config.HTTPSDir(c.host.ConfigFile), "tried.pem")
	defer os.Remove(tried)
	if err := writeSecret(tried, []byte(certificate.Content)); err != nil {
		return err
	}
	if err := checkCertificate(ctx, c.host.Binary, tried); err != nil {
		return err
	}
	if err := c.writeCertificate(certificate); err != nil {
		return err
	}
	c.host.RequestReload("the certificate of " + certificate.Name + " is too long to be loaded at run time")
	return errors.New("the certificate is waiting for an HAProxy reload")
}

// hasOther reports whether the operator has brought a certificate for a name.
func (c *Sites) hasOther(name string) bool {
	return slices.ContainsFunc(c.others, func(other string) bool { return inventory.CoversHost(other, name) })
}

// errStillFailed stands for the reason that is known already.
var errStillFailed = errors.New("waiting to retry the certificate")

// recordFailure notes why a certificate is not in place; a nil reason says that it is.
func (c *Sites) recordFailure(certificate *Certificate, reason error, now time.Time) {
	switch {
	case reason == nil:
		delete(c.failed, certificate.Name)
	case !errors.Is(reason, errStillFailed):
		c.failed[certificate.Name] = failedCertificate{certificate.Content, reason.Error(), now.Add(retryCertificate)}
	}
}

// Preload lists the desired certificates before the reload that turns HTTPS on. The new worker would otherwise serve the
// self-signed fallback until it has been given them. HAProxy has not checked them yet, so the file that it starts from must not name
// the list.
func (c *Sites) Preload() error {
	if stat, err := os.Stat(config.CertificateList(c.host.ConfigFile)); err != nil || stat.Size() > 0 || c.isServed || c.desired == nil {
		return err
	}
	for _, certificate := range c.desired.All {
		if certificate.Content == "" || c.failed[certificate.Name].content == certificate.Content {
			continue
		}
		if err := c.writeCertificate(certificate); err != nil {
			return fmt.Errorf("write the certificate of %s: %w", certificate.Name, err)
		}
	}
	return c.listCertificates()
}

// listCertificates writes the list that HAProxy reads when it starts: the desired names whose certificates are on disk.
func (c *Sites) listCertificates() error {
	list := config.CertificateList(c.host.ConfigFile)
	before, err := os.ReadFile(list)
	if err != nil {
		return fmt.Errorf("read the list of certificates: %w", err)
	}
	isListed := map[string]bool{}
	for line := range strings.Lines(string(before)) {
		file, _, _ := strings.Cut(line, " ")
		isListed[file] = true
	}
	names := c.rsaNames(c.host.Now())
	var now []byte
	for _, certificate := range c.desired.All {
		file := certificateFile(c.host.ConfigFile, certificate.Name)
		line := file + " " + c.filters(certificate.Name, names) + "\n"
		if (c.written[file].content != "" || isListed[file]) && !c.hasOther(certificate.Name) {
			now = append(now, line...)
		}
	}
	if bytes.Equal(before, now) {
		return nil
	}
	if err := writeSecret(list, now); err != nil {
		return fmt.Errorf("write the list of certificates: %w", err)
	}
	return nil
}

// removeCertificates removes what is not desired: from HAProxy, and then from the disk, whose list has not had it since listCertificates.
func (c *Sites) removeCertificates(ctx context.Context, isCurrent bool) error {
	list := config.CertificateList(c.host.ConfigFile)
	isWanted := map[string]bool{list: true, config.DefaultCertificateFile(c.host.ConfigFile): true}
	names := map[string]bool{}
	for _, certificate := range c.desired.All {
		isWanted[certificateFile(c.host.ConfigFile, certificate.Name)] = !c.hasOther(certificate.Name)
		names[certificate.Name] = true
	}
	for file := range c.listed {
		if isWanted[file] {
			continue
		}
		if err := c.host.Client.RemoveCertificate(ctx, list, file); err != nil {
			return err
		}
		delete(c.listed, file)
		delete(c.has, file)
	}
	maps.DeleteFunc(c.failed, func(name string, _ failedCertificate) bool { return !names[name] })
	if c.isTidy || !isCurrent { // an earlier version's configuration may name other files
		return nil
	}
	c.isTidy = true
	entries, _ := os.ReadDir(config.HTTPSDir(c.host.ConfigFile))
	for _, e := range entries {
		// Also what an agent left that was killed while it wrote.
		if file := filepath.Join(config.HTTPSDir(c.host.ConfigFile), e.Name()); !isWanted[file] {
			delete(c.written, file)
			_ = os.Remove(file)
		}
	}
	return nil
}
