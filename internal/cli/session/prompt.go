package session

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
)

// Confirm asks a question on the terminal and is nil when the answer is yes.
// Without a terminal, and with -o json, only --yes answers: fix says how to
// call the command then.
func (s *Session) Confirm(question, fix string) error {
	if s.Format == "json" || !s.Options.Interactive(s.In) {
		f := clierr.New(clierr.ExitUsage, errors.New("confirmation is required, but there is no terminal; nothing was changed"), fix)
		f.Op = s.Op
		return f
	}
	if s.Client != nil && s.Via.Context != "" { // the wrong cluster is the worst answer
		question = s.Via.Context + ": " + question
	}
	fmt.Fprintf(s.ErrOut, "%s [y/N] ", question)
	word, err := s.ReadLine()
	if err != nil {
		fmt.Fprintln(s.ErrOut)
		return s.Fail(err)
	}
	if word = strings.ToLower(word); word == "y" || word == "yes" {
		return nil
	}
	return s.Fail(errors.New("not confirmed; nothing was changed"))
}

// PlanFlags are the flags of a command that shows what it would do, asks, and does that.
type PlanFlags struct{ Yes, DryRun bool }

// ConfirmPlan shows a plan, asks, and acts. With --dry-run it shows the plan alone, for programs as a member of an object.
func (s *Session) ConfirmPlan(p *PlanFlags, member string, plan proto.Message, text, question string, act func() error) error {
	if p.DryRun {
		return s.Show(map[string]any{"dry_run": true, member: output.ProtoJSON(plan)}, text)
	}
	if !p.Yes {
		s.Print(text)
		if err := s.Confirm(question, "preview with `doproxy "+s.Op+" --dry-run`, then add --yes"); err != nil {
			return err
		}
	}
	return act()
}

// ReadLine is the next line of the input, without space around it; empty if
// there is none. Its error is why the session has ended.
func (s *Session) ReadLine() (string, error) {
	read := make(chan string, 1)
	// A read of a terminal cannot be ended: after an interrupt it goes with the
	// process.
	go func() {
		line, err := bufio.NewReader(s.In).ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			line = ""
		}
		read <- strings.TrimSpace(line)
	}()
	select {
	case <-s.Ctx.Done():
		return "", context.Cause(s.Ctx)
	case line := <-read:
		return line, nil
	}
}
