package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/internal/cli"
)

// serviceSettings are those of doproxy.service that decide what the agent may read, and what is passed to it. Settings that
// would change the machine when the check ends, such as RuntimeDirectory=, are not among them.
var serviceSettings = regexp.MustCompile(
	`(?m)^(?:User|Group|SupplementaryGroups|Environment|EnvironmentFile|LoadCredential|SetCredential|ProtectHome|InaccessiblePaths)=.*$`)

// checkAsService repeats this command, a check of file, as systemd would run the agent with it, if the caller is root and
// doproxy.service is to run with this file as another user. err is then the check's. Without isDone it says why systemd
// did not start the check, if it should have.
func checkAsService(ctx context.Context, file string) (isDone bool, err error) {
	file, err = filepath.Abs(file)
	if _, notBooted := os.Stat("/run/systemd/system"); err != nil || notBooted != nil || os.Geteuid() != 0 {
		return false, err
	}
	unit, err := exec.CommandContext(ctx, "systemctl", "cat", "doproxy.service").Output()
	if err != nil || !strings.Contains(string(unit), "--config "+file) {
		return false, nil // there is no such service, or it reads another file
	}
	settings := serviceSettings.FindAllString(string(unit), -1)
	if !hasOwnUser(settings) {
		return false, nil
	}
	program, err := os.Executable()
	if err != nil {
		return false, err
	}
	args := []string{"--quiet", "--pipe", "--wait", "--collect"}
	for _, s := range settings {
		args = append(args, "--property="+s)
	}
	args = append(append(append(args, "--", program), os.Args[1:]...), "--config", file)
	cmd := exec.CommandContext(ctx, "systemd-run", args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > cli.ExitFailed {
		return true, cli.Exit(exit.ExitCode())
	}
	if err != nil {
		return false, fmt.Errorf("systemd-run: %w", err)
	}
	return true, nil
}

// hasOwnUser says whether a service with these settings runs as another user than root.
func hasOwnUser(settings []string) bool {
	user := ""
	for _, s := range settings {
		if name, ok := strings.CutPrefix(s, "User="); ok {
			user = name
		}
	}
	return user != "" && user != "root" && user != "0"
}
