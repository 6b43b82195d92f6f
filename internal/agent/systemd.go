package agent

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory/secret"
)

// notifyReady tells systemd that the agent serves: see sd_notify(3). Without systemd it does nothing.
func notifyReady(ctx context.Context) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unixgram", socket)
	if err != nil {
		return fmt.Errorf("tell systemd that the agent is ready: %w", err)
	}
	defer conn.Close()
	_, err = io.WriteString(conn, "READY=1")
	return err
}

// isShuttingDown says whether systemd stops the whole machine, and with it HAProxy.
func isShuttingDown(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return readSystemState(ctx) == "stopping"
}

// readSystemState returns systemd's state, or "". After the agent, systemd signals the unit's other processes, which can kill a systemctl
// that has just started.
func readSystemState(ctx context.Context) string {
	for {
		cmd := exec.CommandContext(ctx, "systemctl", "is-system-running")
		state, _ := cmd.Output() // it fails in all states but one
		wasKilled := cmd.ProcessState != nil && !cmd.ProcessState.Exited()
		if !wasKilled || timing.Sleep(ctx, 20*time.Millisecond) != nil {
			return strings.TrimSpace(string(state))
		}
	}
}

// newLogger returns the logger of a node's agent, which writes lines to stderr. systemd's journal gets the priority before
// each, as sd-daemon(3) has it, and knows the time itself.
func newLogger(stderr *os.File, level slog.Level, node string) *slog.Logger {
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: secret.HideAttr}
	if isJournal(stderr, os.Getenv("JOURNAL_STREAM")) {
		o.ReplaceAttr = withPriority
	}
	return slog.New(newDedupHandler(slog.NewTextHandler(stderr, o))).With("node", node)
}

// isJournal says whether a file is the connection to the journal that systemd names as DEVICE:INODE.
func isJournal(f *os.File, stream string) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stream == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

// withPriority leaves the time out, so that a line begins with its level, and puts the priority before that.
func withPriority(groups []string, a slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return secret.HideAttr(groups, a)
	}
	level, isLevel := a.Value.Any().(slog.Level)
	switch {
	case a.Key == slog.TimeKey:
		return slog.Attr{}
	case a.Key != slog.LevelKey || !isLevel:
		return secret.HideAttr(groups, a)
	}
	priority := "<7>"
	switch {
	case level >= slog.LevelError:
		priority = "<3>"
	case level >= slog.LevelWarn:
		priority = "<4>"
	case level >= slog.LevelInfo:
		priority = "<6>"
	}
	return slog.String(priority+a.Key, level.String())
}
