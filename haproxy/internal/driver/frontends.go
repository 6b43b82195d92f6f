package driver

import (
	"context"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// The states of a frontend after "disable frontend" and "shutdown frontend".
const (
	frontendPaused  = "PAUSED"
	frontendStopped = "STOP"
)

// reopenFrontends repairs the pools' frontends that were closed at run time. Such a node looks healthy, and refuses its clients.
func (w *reconciler) reopenFrontends(ctx context.Context) ([]config.Drift, error) {
	w.frontendErr = nil
	if w.loaded.layout == nil || w.loaded.state == foreignConfig {
		return nil, nil
	}
	closed, err := w.closedFrontends(ctx)
	if err != nil {
		return nil, err
	}

	var drift []config.Drift
	for _, row := range closed {
		drift = append(drift, config.Drift{Subject: row.Proxy, Message: "the frontend was disabled or shut down externally"})
		if row.Status == frontendStopped { // HAProxy cannot enable it again
			w.loading.reason = "a frontend was shut down"
			continue
		}
		answers, err := w.client.Ask(ctx, "enable frontend "+row.Proxy)
		if err != nil {
			return nil, err
		}
		if answer := strings.TrimSpace(answers[0]); answer != "" {
			w.o.Logger.Error("cannot enable a frontend", "frontend", row.Proxy, "answer", answer)
			w.frontendErr = fmt.Errorf("frontend %s is disabled and cannot be enabled: %s", row.Proxy, answer)
		}
	}
	return drift, nil
}

// closedFrontends returns the pools' frontends that accept no connections, unless that is because the worker is stopping.
func (w *reconciler) closedFrontends(ctx context.Context) ([]runtime.Row, error) {
	var closed []runtime.Row
	err := w.client.Stats(ctx, new(runtime.StatsReader), func(row *runtime.Row) {
		isClosed := row.Status == frontendPaused || row.Status == frontendStopped
		if isClosed && w.loaded.layout.ServesClients(row.Proxy) {
			closed = append(closed, *row)
		}
	}, "show stat -1 1 -1") // only frontends
	if err != nil || len(closed) == 0 {
		return nil, err
	}

	info, err := w.client.Info(ctx)
	if err != nil || info.IsStopping || info.PID != w.link.worker {
		return nil, err
	}
	return closed, nil
}
