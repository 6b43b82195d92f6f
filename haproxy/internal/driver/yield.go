package driver

import (
	"context"
	"fmt"
	"strings"
)

// Yield makes the built-in template's /serving fail for the next four to five seconds, or until a reload. It needs no file, so it works
// with a full disk.
func (s *Sync) Yield(ctx context.Context) error {
	client := s.o.Process.Client(s.o.AdminSocket)
	defer client.Close()
	// HAProxy 2.6 calls "set var" experimental. The mode ends with the connection.
	responses, err := client.Ask(ctx, "experimental-mode on", "set var proc.doproxy_yielded date")
	if err != nil {
		return err
	}
	if text := strings.TrimSpace(responses[1]); text != "" {
		return fmt.Errorf("HAProxy rejects the command: %s", text)
	}
	return nil
}
