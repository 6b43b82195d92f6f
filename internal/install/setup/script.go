package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/install/directives"
)

// prepareScript finds the timeouts that carry over from the script of 2015, and asks before its other directives are dropped. served is
// the file that HAProxy loads.
func (s *setup) prepareScript(ctx context.Context, served string, content []byte) error {
	if s.keepsScript {
		script := &config.ScriptHAProxy{Script: haproxy.ParseScript(content), File: served}
		s.timeouts = script.Timeouts
		return directives.Confirm(s.console, op, script, s.dropsDirectives)
	}
	if s.join {
		return nil
	}

	file := cmp.Or(s.options.file, configFile)
	f, err := decodeFile(file)
	if f == nil {
		return err
	}
	if hasTakenOver := haproxy.IsOwnFile(content) || isMember(); hasTakenOver {
		return s.keepTimeouts(f)
	}
	return s.prepareCopiedScript(ctx, file, f)
}

// prepareCopiedScript is prepareScript for a machine that has the script's files, but does not serve its droplets.
func (s *setup) prepareCopiedScript(ctx context.Context, file string, f *config.File) error {
	script, err := f.ReadScriptHAProxy(filepath.Dir(file))
	if err != nil {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	if script == nil {
		return nil
	}
	s.timeouts = script.Timeouts
	if len(script.Custom) == 0 {
		return nil
	}

	isNew, err := createsCluster(ctx, f)
	if err != nil {
		return fmt.Errorf("cannot find out whether the cluster already exists: %w", err)
	}
	if !isNew { // its first node has asked
		return nil
	}
	return directives.Confirm(s.console, op, script, s.dropsDirectives)
}

// keepTimeouts gives a node that has taken over from the script the timeouts that it has. On etcd, each setup writes its file again.
func (s *setup) keepTimeouts(f *config.File) error {
	hadScript, err := keepsScript(haproxyConfig, "")
	if err != nil || !hadScript && !f.IsLegacy() {
		return err
	}
	if installed, _ := decodeFile(configFile); installed != nil { // FILE may be about to replace an invalid one
		s.timeouts = installed.HAProxy.Timeouts
	}
	return nil
}

// decodeFile returns nil if the doproxy.yml does not exist.
func decodeFile(file string) (*config.File, error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	f, err := config.Decode(file, data)
	if err != nil {
		return nil, &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage}
	}
	return f, nil
}

// mergeTimeouts returns the timeouts of a new node's file. The owner's FILE overrides the script's. The settings of a cluster that the
// node joins do not, because nobody wrote them with this machine's clients in mind.
func (s *setup) mergeTimeouts(given haproxy.Timeouts) haproxy.Timeouts {
	if s.join {
		return s.timeouts.Or(given)
	}
	return given.Or(s.timeouts)
}

// addTimeouts adds the script's timeouts to the node's existing file, which has this text.
func (s *setup) addTimeouts(data []byte) error {
	edited, err := config.AddTimeouts(configFile, data, s.timeouts)
	if err != nil {
		return refuse("add these keys to that file, and run this command again", "%w", err)
	}
	if !bytes.Equal(edited, data) {
		s.file = edited
	}
	return nil
}
