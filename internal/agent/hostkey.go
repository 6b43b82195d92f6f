package agent

import (
	"os"
	"strings"

	"github.com/doproxy/doproxy/internal/config"
)

// sshHostKey returns the machine's public Ed25519 host key. It is empty if there is none, or if the agent is not a system service.
func sshHostKey(cfg *config.Config) string {
	if cfg.Supervisor != "systemd" {
		return ""
	}
	line, err := os.ReadFile("/etc/ssh/ssh_host_ed25519_key.pub")
	fields := strings.Fields(string(line))
	if err != nil || len(fields) < 2 {
		return ""
	}
	return fields[0] + " " + fields[1]
}
