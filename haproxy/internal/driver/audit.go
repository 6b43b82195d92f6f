package driver

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// audit asks HAProxy what it has. What differs from what was last known is repaired
// by the converge that follows.
func (w *reconciler) audit(ctx context.Context) error {
	has, err := w.client.Servers(ctx)
	if err != nil {
		return err
	}
	drift := w.servers.driftOf(w.servers.lastKnown, has)
	driftOfMaps, err := w.maps.audit(ctx, w.link.worker, w.hasHTTPS())
	if err != nil {
		return err
	}
	var driftOfCertificates []config.Drift
	if !w.hasHTTPS() {
		w.sites.Disable()
	} else if driftOfCertificates, err = w.sites.Audit(ctx, w.link.worker); err != nil {
		return err
	}
	driftOfFrontends, err := w.reopenFrontends(ctx)
	if err != nil {
		return err
	}
	w.nextAudit = w.o.Now().Add(w.o.AuditInterval)
	drift = slices.Concat(drift, driftOfMaps, driftOfCertificates, driftOfFrontends)
	w.servers.lastKnown = has
	w.servers.compareAll()
	if w.loaded.config != nil && w.file.isEdited() {
		w.o.Logger.Warn("haproxy's configuration file was modified externally: rewriting it", "file", w.file.path)
		w.file.content = nil
		w.file.markChanged()
		drift = append(drift, config.Drift{Subject: w.file.path, Message: "the file was modified externally"})
	}
	for _, f := range w.loaded.sideFiles {
		if isWritten(f) {
			continue
		}
		w.o.Logger.Warn("a file used by haproxy's configuration is missing or was modified externally: rewriting it", "file", f.Path)
		drift = append(drift, config.Drift{Subject: f.Path, Message: "the file is missing or was modified externally"})
	}
	if err := WriteSideFiles(w.loaded.sideFiles); err != nil {
		w.o.Logger.Error("cannot write haproxy's startup files", "error", err)
	}
	if w.loaded.config != nil && w.certificates.CheckChanged() {
		w.o.Logger.Info("a certificate has changed on disk: haproxy will reload")
		w.loading.reason = "a certificate has changed"
	}
	w.reloadForLibraries()
	w.enableFreePorts()
	former := FormerFile(w.file.path)
	w.sync.updateStatus(func(s *Status) { s.FormerFile = former })
	if len(drift) > 0 {
		w.o.Logger.Warn("haproxy's runtime state has drifted: repairing", "differences", len(drift))
		w.sync.updateStatus(func(s *Status) { s.Repairs += len(drift) })
	}
	for _, waiting := range w.audits {
		waiting <- auditResult{drift, nil}
	}
	w.audits = nil
	return nil
}

var driftMessages = map[ChangeKind]string{
	Remove:       "the server was added externally",
	Add:          "the server is missing or has a different address",
	EnableChecks: "its health checks are off",
	Ready:        "it was put into maintenance or drain manually",
	SetWeight:    "its weight was changed",
	EnableAgent:  "its agent checks are off",
}

// driftOf says how the servers that HAProxy has differ from those last known; nil
// lastKnown: nothing is known.
func (s *servers) driftOf(lastKnown, has map[string][]runtime.ServerState) (drift []config.Drift) {
	if lastKnown == nil {
		return nil
	}
	for name, servers := range has {
		if slices.Equal(servers, lastKnown[name]) {
			continue
		}
		for _, c := range Diff(s.ownServers(name, servers), s.ownServers(name, lastKnown[name])) {
			drift = append(drift, config.Drift{Subject: name + "/" + c.Server.Name, Message: driftMessages[c.Kind]})
		}
	}
	for name, servers := range lastKnown {
		if _, ok := has[name]; ok {
			continue
		}
		for _, server := range s.ownServers(name, servers) {
			drift = append(drift, config.Drift{Subject: name + "/" + server.Name, Message: "its whole backend is missing"})
		}
	}
	slices.SortFunc(drift, func(a, b config.Drift) int {
		return cmp.Or(strings.Compare(a.Subject, b.Subject), strings.Compare(a.Message, b.Message))
	})
	return drift
}

// ownServers leaves out servers of a backend that the template has beside doproxy's.
func (s *servers) ownServers(backend string, all []runtime.ServerState) []runtime.ServerState {
	isPool := s.desired != nil && config.FindBackend(s.desired, backend) != nil
	isForeign := func(server runtime.ServerState) bool {
		return s.loaded.layout.IsForeign(backend, server.Name) || !isPool && !config.IsOwnServer(server.Name)
	}
	if !slices.ContainsFunc(all, isForeign) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), isForeign)
}
