package accesscmd

import (
	"fmt"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/bcrypt"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
)

const (
	// passwordCost is low because HAProxy hashes the password of every request.
	passwordCost = 5
	maxPassword  = 72 // bcrypt's limit
)

func hashPasswordCommand(c *session.CLI) *cobra.Command {
	return &cobra.Command{
		Use: "hash-password", GroupID: command.GroupAccess, Short: "Hash a password for a pool's basic auth",
		Long:    "Reads a password from the terminal or standard input, and prints its hash for\nbasic_auth in backend.access.",
		Example: "  doproxy hash-password\n  doproxy hash-password < password.txt",
		Args:    cobra.NoArgs,
		RunE:    c.RunOffline(runHashPassword),
	}
}

func runHashPassword(s *session.Session, _ []string) error {
	password, err := s.ReadSecret("Password: ")
	if err != nil {
		return err
	}
	if password == "" || len(password) > maxPassword {
		return clierr.Usagef("the password has %d bytes: enter 1 to %d", len(password), maxPassword)
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), passwordCost)
	if err != nil {
		return fmt.Errorf("hashing the password: %w", err)
	}
	return s.Showf(map[string]any{"hash": string(hash)}, "%s\n", hash)
}
