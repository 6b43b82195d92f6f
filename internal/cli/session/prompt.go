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

// CanAsk reports whether Confirm can prompt.
func (s *Session) CanAsk() bool { return s.Format != "json" && s.Options.Interactive(s.In) }

// Confirm prompts for confirmation and returns nil on yes. Without a terminal, or with -o json, it fails and suggests fix.
func (s *Session) Confirm(question, fix string) error {
	if !s.CanAsk() {
		f := clierr.New(clierr.ExitUsage, errors.New("confirmation is required, but there is no terminal; nothing was changed"), fix)
		f.Op = s.Op
		return f
	}
	if s.Client != nil && s.Via.Context != "" { // show which cluster is affected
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

// PlanFlags holds the flags of a command that previews its change and asks for confirmation.
type PlanFlags struct{ Yes, DryRun bool }

// ConfirmPlan shows a plan and prompts, unless --yes is set, then calls act. With --dry-run it only shows the plan, under member in
// JSON.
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

// ReadLine returns the next input line, trimmed, or "" at the end. It fails only on cancellation.
func (s *Session) ReadLine() (string, error) {
	read := make(chan string, 1)
	// A terminal read cannot be canceled, so this goroutine may last until the process exits.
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
