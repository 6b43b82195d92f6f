package agent

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestNotifyReady(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	t.Setenv("NOTIFY_SOCKET", socket)
	if err := notifyReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	said := make([]byte, 100)
	if n, _, err := conn.ReadFrom(said); err != nil || string(said[:n]) != "READY=1" {
		t.Errorf("%v: systemd hears %q", err, said[:n])
	}
}

// The journal learns how bad a line is; another reader of stderr gets lines as they always were.
func TestLogPriority(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		t.Fatal(err)
	}
	stat := info.Sys().(*syscall.Stat_t)
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino))
	logger := newLogger(file, 0, "lb-1")
	logger.Info("event", "level", "high")
	logger.Warn("away")
	logger.Error("broken")
	const want = `<6>level=INFO msg=event node=lb-1 level=high
<4>level=WARN msg=away node=lb-1
<3>level=ERROR msg=broken node=lb-1
`
	if got, err := os.ReadFile(file.Name()); err != nil || string(got) != want {
		t.Errorf("%v, got\n%s\nwant\n%s", err, got, want)
	}
}
