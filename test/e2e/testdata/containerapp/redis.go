package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"
)

// redis is a connection to the server at $REDIS. It reconnects after an error.
type redis struct {
	connection net.Conn
	replies    *bufio.Reader
}

// do sends an inline command, and returns its reply, which must be a single line. A null reply is empty.
func (r *redis) do(command string) (string, error) {
	if r.connection == nil {
		connection, err := net.DialTimeout("tcp", os.Getenv("REDIS"), client.Timeout)
		if err != nil {
			return "", err
		}
		r.connection, r.replies = connection, bufio.NewReader(connection)
		if _, err := r.do("AUTH " + os.Getenv("PASSWORD")); err != nil {
			return "", err
		}
	}

	reply, err := r.exchange(command)
	if err != nil {
		_ = r.connection.Close()
		r.connection = nil
	}
	return reply, err
}

func (r *redis) exchange(command string) (string, error) {
	if err := r.connection.SetDeadline(time.Now().Add(client.Timeout)); err != nil {
		return "", err
	}
	if _, err := fmt.Fprintf(r.connection, "%s\r\n", command); err != nil {
		return "", err
	}

	line, err := r.replies.ReadString('\n')
	if err != nil {
		return "", err
	}
	switch {
	case line == "$-1\r\n", line == "*-1\r\n":
		return "", nil
	case line[0] == '-':
		return "", errors.New(strings.TrimSpace(line[1:]))
	case line[0] == '$': // the length of the next line
		line, err = r.replies.ReadString('\n')
		return strings.TrimSpace(line), err
	}
	return strings.TrimSpace(line[1:]), nil
}
