package driver

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

var errNoRing = errors.New("the HAProxy template has no log buffer: see `doproxy help docs/haproxy-template.md#response-times`")

// ReadLogs returns the contents of each worker's log buffer by pid. That of an old worker is empty if it does not respond.
func (s *Sync) ReadLogs(ctx context.Context) (map[int]string, error) {
	processes, err := s.o.Process.Processes(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading HAProxy's log: %w", err)
	}
	logs := map[int]string{}
	for _, pid := range processes.OldWorkers {
		logs[pid], _ = readLog(ctx, s.o.Process.AskWorker, pid)
	}
	logs[processes.WorkerPID], err = readLog(ctx, s.o.Process.AskWorker, processes.WorkerPID)
	return logs, err
}

// readLog reads through the master, because a persistent connection would keep a buffer of the log's size.
func readLog(ctx context.Context, ask func(context.Context, int, string) (string, error), pid int) (string, error) {
	for _, name := range runtime.ResponseLogs {
		log, err := ask(ctx, pid, runtime.ShowResponseLog(name))
		if err != nil {
			return "", fmt.Errorf("reading HAProxy's log: %w", err)
		}
		if runtime.HasResponseLog(log) {
			return log, nil
		}
	}
	return "", errNoRing
}

// SampleLog makes each of the backends log one in so many of its responses below 500, until the next reload. It returns the backends
// that have no sampling rule, and so log everything.
func (s *Sync) SampleLog(ctx context.Context, oneIn map[string]int) (unsampled []string, err error) {
	client := s.o.Process.Client(s.o.AdminSocket)
	defer client.Close()
	for backend, n := range oneIn {
		acl := fmt.Sprintf("acl #%d", config.LogSamplingACL(backend))
		current, err := client.Ask(ctx, "show "+acl)
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(current[0], "Unknown ACL") {
			unsampled = append(unsampled, backend)
			continue
		}
		var commands []string // not "clear acl", which stalls HAProxy to trim its memory
		for line := range strings.Lines(current[0]) {
			_, pattern, _ := strings.Cut(strings.TrimSpace(line), " ")
			commands = append(commands, "del "+acl+" "+pattern)
		}
		if n > 1 {
			commands = append(commands, fmt.Sprintf("add %s %d:%d", acl, max(1, config.LogSamplingRange/n), config.LogSamplingRange))
		}
		if _, err := client.Ask(ctx, commands...); err != nil {
			return nil, err
		}
	}
	return unsampled, nil
}
