package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
)

// agree asks a question on the terminal and is nil when the answer is yes.
// Without a terminal, and with -o json, only --yes answers: fix says how to
// call the command then.
func (s *session) agree(question, fix string) error {
	if s.format == "json" || !s.opts.Interactive(s.in) {
		f := exitWith(ExitUsage, errors.New("confirmation is required, but there is no terminal; nothing was changed"), fix)
		f.Op = s.op
		return f
	}
	if s.Client != nil && s.Via.Context != "" { // the wrong cluster is the worst answer
		question = s.Via.Context + ": " + question
	}
	fmt.Fprintf(s.err, "%s [y/N] ", question)
	word, err := s.readLine()
	if err != nil {
		fmt.Fprintln(s.err)
		return s.fail(err)
	}
	if word = strings.ToLower(word); word == "y" || word == "yes" {
		return nil
	}
	return s.fail(errors.New("not confirmed; nothing was changed"))
}

// planning are the flags of a command that shows what it would do, asks, and does that.
type planning struct{ yes, dryRun bool }

func planningFlags(cmd *cobra.Command, what string) *planning {
	p := &planning{}
	yesFlag(cmd, &p.yes)
	dryRunFlag(cmd, &p.dryRun, what)
	return p
}

// planned shows a plan, asks, and acts. With --dry-run it shows the plan alone, for programs as a member of an object.
func (s *session) planned(p *planning, member string, plan proto.Message, text, question string, act func() error) error {
	if p.dryRun {
		return s.show(map[string]any{"dry_run": true, member: protoJSON(plan)}, text)
	}
	if !p.yes {
		s.tell(text)
		if err := s.agree(question, "preview with `doproxy "+s.op+" --dry-run`, then add --yes"); err != nil {
			return err
		}
	}
	return act()
}

// readLine is the next line of the input, without space around it; empty if
// there is none. Its error is why the session has ended.
func (s *session) readLine() (string, error) {
	read := make(chan string, 1)
	// A read of a terminal cannot be ended: after an interrupt it goes with the
	// process.
	go func() {
		line, err := bufio.NewReader(s.in).ReadString('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			line = ""
		}
		read <- strings.TrimSpace(line)
	}()
	select {
	case <-s.ctx.Done():
		return "", context.Cause(s.ctx)
	case line := <-read:
		return line, nil
	}
}
