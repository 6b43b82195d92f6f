package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// ReadSecret reads a line of standard input. In a terminal it prompts, and hides what is typed.
func (s *Session) ReadSecret(prompt string) (string, error) {
	file, isFile := s.In.(*os.File)
	if !isFile || !term.IsTerminal(int(file.Fd())) {
		return s.ReadLine()
	}
	fmt.Fprint(s.ErrOut, prompt)
	defer fmt.Fprintln(s.ErrOut)
	before, err := term.GetState(int(file.Fd()))
	if err != nil {
		return "", err
	}
	type answer struct {
		line []byte
		err  error
	}
	read := make(chan answer, 1)
	go func() { // as in ReadLine, it may outlive an interrupt
		line, err := term.ReadPassword(int(file.Fd()))
		read <- answer{line, err}
	}()
	select {
	case <-s.Ctx.Done():
		_ = term.Restore(int(file.Fd()), before)
		return "", context.Cause(s.Ctx)
	case a := <-read:
		if errors.Is(a.err, io.EOF) {
			a.err = nil
		}
		return strings.TrimSpace(string(a.line)), a.err
	}
}
