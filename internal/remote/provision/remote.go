package provision

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
)

const (
	sshPort       = 22
	connectTime   = 10 * time.Second // of one attempt
	aliveInterval = 15 * time.Second // a machine that is silent for two of them is lost
)

// Dialer opens a connection, as (*net.Dialer).DialContext does.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Remote is a machine that is connected over SSH, as root.
type Remote struct {
	Name    string
	HostKey string // by which it was recognised, as a line of authorized_keys
	client  *ssh.Client
	watch   sync.WaitGroup
	stop    chan struct{}
}

// hostKeyError says that a machine has none of the keys by which it is known. Nothing was sent to it.
type hostKeyError struct{ address string }

func (e *hostKeyError) Error() string {
	return "SSH host key mismatch: the server at " + e.address + " did not present the expected host key"
}

// Connect opens an SSH connection to a machine that has one of the host keys.
func Connect(ctx context.Context, dial Dialer, name, address string, login []ssh.AuthMethod, hostKeys ...string) (*Remote, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	r := &Remote{Name: name, stop: make(chan struct{})}
	target := net.JoinHostPort(address, fmt.Sprint(sshPort))
	conn, err := dial(ctx, "tcp", target)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })() // a handshake knows no context
	config := &ssh.ClientConfig{
		User: "root", Auth: login, HostKeyAlgorithms: []string{ssh.KeyAlgoED25519},
		HostKeyCallback: func(_ string, _ net.Addr, key ssh.PublicKey) error {
			shown := AuthorizedKey(key)
			for _, known := range hostKeys {
				if known != "" && known == shown {
					r.HostKey = shown
					return nil
				}
			}
			return &hostKeyError{address}
		},
	}
	secured, channels, requests, err := ssh.NewClientConn(conn, target, config)
	if err != nil {
		conn.Close()
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return nil, err
	}
	r.client = ssh.NewClient(secured, channels, requests)
	r.watch.Go(r.keepAlive)
	return r, nil
}

// keepAlive ends the connection if the machine does not answer any more.
func (r *Remote) keepAlive() {
	tick := time.NewTicker(aliveInterval)
	defer tick.Stop()
	for {
		select {
		case <-r.stop:
			return
		case <-tick.C:
		}
		late := time.AfterFunc(aliveInterval, func() { r.client.Close() })
		_, _, err := r.client.SendRequest("keepalive@openssh.com", true, nil)
		late.Stop()
		if err != nil {
			return
		}
	}
}

// Close ends the connection.
func (r *Remote) Close() {
	close(r.stop)
	r.client.Close()
	r.watch.Wait()
}

// Dial connects from the machine, such as to the Unix socket of the API. It is a Dialer.
func (r *Remote) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return r.client.DialContext(ctx, network, address)
}

// RemoteError is how a command on a machine failed.
type RemoteError struct {
	status int      // 0 if the connection ended before the command
	lines  []string // the last that it wrote
	cause  error
}

func (e *RemoteError) Error() string {
	for _, line := range e.lines {
		if why, ok := strings.CutPrefix(line, "doproxy: "); ok && !strings.HasPrefix(why, "warning: ") {
			return why
		}
	}
	if n := len(e.lines); n > 0 {
		return e.lines[n-1]
	}
	return e.cause.Error()
}

func (e *RemoteError) Unwrap() error { return e.cause }

// Fixes is what the command said that a user can do.
func (e *RemoteError) Fixes() (all []string) {
	for _, line := range e.lines {
		if fix, ok := strings.CutPrefix(strings.TrimSpace(line), "fix: "); ok {
			all = append(all, fix)
		}
	}
	return all
}

const keptLines = 20

// Run runs a command and returns what it writes to standard output. progress, which may be nil, gets each line of standard error.
// It returns as soon as ctx ends, although OpenSSH keeps a closed session open until its command exits.
func (r *Remote) Run(ctx context.Context, command string, in io.Reader, progress func(line string)) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	var (
		out string
		err error
	)
	lines := make(chan string)
	r.watch.Go(func() {
		defer close(lines)
		out, err = r.runSession(ctx, command, in, func(line string) {
			select {
			case lines <- line:
			case <-ctx.Done():
			}
		})
	})
	for {
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case line, isRunning := <-lines:
			if !isRunning {
				return out, err
			}
			if progress != nil {
				progress(line)
			}
		}
	}
}

// runSession is run, but returns only when the machine has closed the session, or the connection has ended.
func (r *Remote) runSession(ctx context.Context, command string, in io.Reader, progress func(line string)) (string, error) {
	session, err := r.client.NewSession()
	if err != nil {
		return "", &RemoteError{cause: err}
	}
	defer session.Close()
	defer context.AfterFunc(ctx, func() { session.Close() })()
	var (
		out  bytes.Buffer
		mu   sync.Mutex
		last []string
	)
	note := func(line string, progress func(string)) {
		if line = strings.TrimRight(line, " \r\n"); strings.TrimSpace(line) == "" {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if last = append(last, line); len(last) > keptLines {
			last = last[1:]
		}
		if progress != nil {
			progress(line)
		}
	}
	stdout, errOut := session.StdoutPipe()
	stderr, errErr := session.StderrPipe()
	session.Stdin = in
	if err := errors.Join(errOut, errErr); err != nil {
		return "", err
	}
	if err := session.Start(command); err != nil {
		return "", &RemoteError{cause: err}
	}
	var readers sync.WaitGroup
	readers.Go(func() { eachLine(io.TeeReader(stdout, &out), func(line string) { note(line, nil) }) })
	readers.Go(func() { eachLine(stderr, func(line string) { note(line, progress) }) })
	readers.Wait()
	err = session.Wait()
	switch {
	case err == nil:
		return out.String(), nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	}
	failure := &RemoteError{lines: last, cause: err}
	if exit, ok := errors.AsType[*ssh.ExitError](err); ok {
		failure.status = exit.ExitStatus()
	}
	return "", failure
}

// eachLine calls f for each line until there are no more.
func eachLine(r io.Reader, f func(string)) {
	lines := bufio.NewReader(r)
	for {
		line, err := lines.ReadString('\n')
		f(line)
		if err != nil {
			return
		}
	}
}

// IsHostKeyError reports whether a machine presented an unexpected host key.
func IsHostKeyError(err error) bool {
	_, ok := errors.AsType[*hostKeyError](err)
	return ok
}

// IsLoginDenied reports whether sshd accepted none of the keys. Package ssh has no error type for it.
func IsLoginDenied(err error) bool {
	return err != nil && strings.Contains(err.Error(), "unable to authenticate")
}
