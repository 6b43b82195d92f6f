package tls

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"path/filepath"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/certcopy"
	"github.com/doproxy/doproxy/haproxy/internal/process"
)

// Checker checks configuration files, and looks at the certificates that they name. An
// agent that is not root asks a process that may read them, at the socket.
type Checker struct{ Socket string }

// checkRequest is what a checker asks for: one of these.
type checkRequest struct {
	// File is the configuration file to check.
	File string `json:"file,omitempty"`
	// Stamp are files and directories whose stamps are desired.
	Stamp []string `json:"stamp,omitempty"`
	// Ends are files and directories with certificates whose ends are desired.
	Ends []string `json:"ends,omitempty"`
	// Copy asks for current copies of certificates, and RemoveCopies for the removal of a directory of them.
	Copy         *certcopy.Request `json:"copy,omitempty"`
	RemoveCopies string            `json:"remove_copies,omitempty"`
}

type checkResponse struct {
	// Refusal is what HAProxy finds wrong with the file.
	Refusal string `json:"refusal,omitempty"`
	// Error is why there is no other answer.
	Error  string               `json:"error,omitempty"`
	Stamps map[string]FileStamp `json:"stamps,omitempty"`
	Ends   map[string]Validity  `json:"ends,omitempty"`
	// Copies is nil if the service keeps none.
	Copies *certcopy.Result `json:"copies,omitempty"`
}

const (
	checkTimeout = 30 * time.Second
	stampTimeout = 2 * time.Second // a change of servers may wait for it
	maxRequest   = 1 << 20
)

// Check is CheckFile by whoever may read the certificates.
func (c Checker) Check(ctx context.Context, binary, file string) error {
	if c.Socket == "" {
		return process.CheckFile(ctx, binary, file)
	}
	answer, err := c.ask(ctx, checkTimeout, checkRequest{File: file})
	if isAbsent(err) {
		// Without TLS there is nothing that only root reads.
		if direct := process.CheckFile(ctx, binary, file, process.UnitConfigFiles()...); direct != nil {
			return fmt.Errorf("%w (checked without root privileges: %w)", direct, err)
		}
		return nil
	}
	if err == nil && answer.Refusal != "" {
		return &process.FileError{File: file, Output: answer.Refusal}
	}
	return err
}

// stamp returns the stamps of files, or nil if they cannot be had now.
func (c Checker) stamp(files []string) map[string]FileStamp {
	stamps, denied := stampFiles(files)
	if len(denied) == 0 || c.Socket == "" {
		return stamps
	}
	answer, err := c.ask(context.Background(), stampTimeout, checkRequest{Stamp: denied})
	if err != nil {
		return nil
	}
	maps.Copy(stamps, answer.Stamps)
	return stamps
}

// isAbsent reports whether no process serves the socket.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrPermission)
}

func (c Checker) ask(ctx context.Context, timeout time.Duration, r checkRequest) (*checkResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", c.Socket)
	if err != nil {
		return nil, fmt.Errorf("request a check of haproxy's files: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	var answer checkResponse
	if err = json.NewEncoder(conn).Encode(r); err == nil {
		err = json.NewDecoder(conn).Decode(&answer)
	}
	if err == nil && answer.Error != "" {
		err = errors.New(answer.Error)
	}
	if err != nil {
		return nil, fmt.Errorf("check of haproxy's files: %w", err)
	}
	return &answer, nil
}

// AnswerCheck answers one request of an agent that may not read certificates and keys.
// It runs as a user who may. binary is the HAProxy that checks, and configFile the only
// one whose drafts it checks.
func AnswerCheck(ctx context.Context, conn io.ReadWriter, binary, configFile string) error {
	return CheckService{Binary: binary, ConfigFile: configFile}.Answer(ctx, conn)
}

// CheckService is AnswerCheck with a place for the last good copies of certificates.
type CheckService struct {
	Binary, ConfigFile string
	// CopyDir is the only directory that the service writes to. HAProxy's master must be able to read it, and the agent must have no
	// access. If it is empty, the agent copies the certificates that it may read.
	CopyDir string
}

// Answer answers one request. The answer never contains a key.
func (s CheckService) Answer(ctx context.Context, conn io.ReadWriter) error {
	binary, configFile := s.Binary, s.ConfigFile
	var r checkRequest
	if err := json.NewDecoder(io.LimitReader(conn, maxRequest)).Decode(&r); err != nil {
		return fmt.Errorf("read the request: %w", err)
	}
	var answer checkResponse
	switch {
	case r.Copy != nil && s.CopyDir != "":
		answer.Copies = new(copyStore(ctx, binary, s.CopyDir).Update(*r.Copy))
	case r.RemoveCopies != "" && s.CopyDir != "":
		if err := copyStore(ctx, binary, s.CopyDir).Remove(r.RemoveCopies); err != nil {
			answer.Error = err.Error()
		}
	case len(r.Ends) > 0:
		answer.Ends, _ = readValidities(r.Ends)
	case r.File == "":
		answer.Stamps, _ = stampFiles(r.Stamp)
	case filepath.Clean(r.File) != DraftPath(configFile):
		answer.Error = fmt.Sprintf("cannot check %s, because this service checks %s: "+
			"set --config-file of doproxy-check@.service to haproxy.config_file",
			r.File, DraftPath(configFile))
	default:
		err := process.CheckFile(ctx, binary, r.File, process.UnitConfigFiles()...)
		var refused *process.FileError
		switch {
		case errors.As(err, &refused):
			answer.Refusal = refused.Output
		case err != nil:
			answer.Error = err.Error()
		}
	}
	return json.NewEncoder(conn).Encode(answer)
}

// DraftPath is where a configuration file is checked before it is installed.
func DraftPath(configFile string) string { return configFile + ".new" }
