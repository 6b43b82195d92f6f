package runtime

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// Command is a change of one server.
type Command struct {
	line string
	// success is what the answer begins with if the change was made; empty: the answer
	// is empty.
	success string
}

func (c Command) String() string { return c.line }

func (c Command) check(answer string) error {
	answer = strings.TrimPrefix(answer, "no need to change the addr, ") // HAProxy 2.6 begins its response to SetPort with this
	if answer == c.success || c.success != "" && strings.HasPrefix(answer, c.success) {
		return nil
	}
	return &CommandError{Command: c.line, Answer: answer}
}

// CommandError is an answer of HAProxy that is not the one of success.
type CommandError struct {
	Command string
	Answer  string
}

func (e *CommandError) Error() string {
	return fmt.Sprintf("haproxy: %s: responded %q", e.Command, e.Answer)
}

// Errors that callers tell apart, with errors.Is.
var (
	// ErrNoServer means that HAProxy knows no such server or backend.
	ErrNoServer = errors.New("no such server")
	// ErrBusy means that the server still has connections and cannot be deleted yet.
	ErrBusy = errors.New("server still has connections")
)

// Is says whether the answer means ErrNoServer or ErrBusy.
func (e *CommandError) Is(target error) bool {
	switch target {
	case ErrNoServer:
		return strings.HasPrefix(e.Answer, "No such server") || strings.HasPrefix(e.Answer, "No such backend")
	case ErrBusy:
		return strings.Contains(e.Answer, "still has connections")
	}
	return false
}

// NewServer is a server that is to be added.
type NewServer struct {
	Name    string
	Address netip.AddrPort
	ID      uint32 // HAProxy's numeric id of the server; 0: HAProxy chooses one
	Options string // keywords of a server line; weight and id are not among them
}

// AddServer adds a server with weight 0. It gets requests only after EnableServer and
// SetWeight, and has health checks only after EnableChecks.
func AddServer(backend string, s NewServer) Command {
	b := make([]byte, 0, 192)
	b = append(b, "add server "...)
	b = append(b, backend...)
	b = append(b, '/')
	b = append(b, s.Name...)
	b = append(b, ' ')
	b = s.Address.AppendTo(b)
	b = append(b, ' ')
	b = append(b, s.Options...)
	b = append(b, " weight 0"...)
	if s.ID != 0 {
		b = append(b, " id "...)
		b = strconv.AppendUint(b, uint64(s.ID), 10)
	}
	return Command{string(b), "New server registered."}
}

// DeleteServer takes a server away for good. It must be in maintenance, and while it has
// connections the answer is ErrBusy.
func DeleteServer(backend, server string) Command {
	return Command{"del server " + backend + "/" + server, "Server deleted."}
}

// EnableServer ends the maintenance in which a server is after AddServer.
func EnableServer(backend, server string) Command {
	return Command{line: "enable server " + backend + "/" + server}
}

// EnableChecks switches a server's health checks on.
func EnableChecks(backend, server string) Command {
	return Command{line: "enable health " + backend + "/" + server}
}

// EnableAgent switches a server's agent checks on.
func EnableAgent(backend, server string) Command {
	return Command{line: "enable agent " + backend + "/" + server}
}

// DisableAgent switches a server's agent checks off.
func DisableAgent(backend, server string) Command {
	return Command{line: "disable agent " + backend + "/" + server}
}

// SetWeight sets a server's weight, 0 to 256.
func SetWeight(backend, server string, weight uint16) Command {
	return Command{line: "set server " + backend + "/" + server + " weight " + strconv.Itoa(int(weight))}
}

// SetPort changes a server's port. The address must be the one that it has. Open connections stay.
func SetPort(backend, server string, to netip.AddrPort) Command {
	return Command{fmt.Sprintf("set server %s/%s addr %s port %d", backend, server, to.Addr(), to.Port()), "port changed from"}
}

// SetHealth marks a server up or down until its health checks say otherwise.
func SetHealth(backend, server string, isUp bool) Command {
	health := "down"
	if isUp {
		health = "up"
	}
	return Command{line: "set server " + backend + "/" + server + " health " + health}
}

// SetReady ends maintenance and drain.
func SetReady(backend, server string) Command {
	return Command{line: "set server " + backend + "/" + server + " state ready"}
}

// SetMaintenance keeps new sessions and health checks from a server.
func SetMaintenance(backend, server string) Command {
	return Command{line: "set server " + backend + "/" + server + " state maint"}
}

// ShutdownSessions cuts all sessions of a server, answers that are under way included.
func ShutdownSessions(backend, server string) Command {
	return Command{line: "shutdown sessions server " + backend + "/" + server}
}
