package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/inventory/secret"
)

// output is where a command's answer goes. A write never fails, so that a change
// of many parts is not left half made because its reader has gone or a disk is
// full; the first error is kept, and is reported when the work is done.
type output struct {
	w io.Writer
	// edit changes what is written, if it is not nil.
	edit func(string) string
	// ended is closed when the command is to end. A write that waits for its reader is given up soon after. Nil never is.
	ended <-chan struct{}

	mu   sync.Mutex
	lost error
}

// isReadableByOthers says whether what is written goes to a file that other users of this machine can read.
func (o *output) isReadableByOthers() bool {
	file, isFile := o.w.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o044 != 0
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lost == nil {
		text := string(p)
		if o.edit != nil {
			text = o.edit(text)
		}
		o.lost = o.write(text)
	}
	return len(p), nil
}

// lastWrite is how long a write may take once the command is to end.
const lastWrite = 500 * time.Millisecond

// errBlocked says that nobody read the output when the command was to end.
var errBlocked = errors.New("the reader closed the pipe")

func (o *output) write(text string) error {
	if o.ended == nil {
		_, err := io.WriteString(o.w, text)
		return err
	}
	written := make(chan error, 1)
	go func() { // it may never end: then the program does
		_, err := io.WriteString(o.w, text)
		written <- err
	}()
	select {
	case err := <-written:
		return err
	case <-o.ended:
	}
	select {
	case err := <-written:
		return err
	case <-time.After(lastWrite):
		return errBlocked
	}
}

// err is why a part of the output was lost; nil if all of it was written. What
// only shows, and would go on for ever, ends then.
func (o *output) err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lost
}

// unwritten is how a command ends whose output was lost: as it would have, if it
// failed, else with ExitUnwritten. A reader that has gone, as grep -q does, wants
// no words.
func unwritten(failure, lost error) error {
	if failure != nil || lost == nil {
		return failure
	}
	f := &Failure{Err: fmt.Errorf("the command succeeded, but its output could not be written: %w", lost), Exit: ExitUnwritten}
	f.silent = errors.Is(lost, syscall.EPIPE) || errors.Is(lost, io.ErrClosedPipe) || errors.Is(lost, errBlocked)
	return f
}

// catchBrokenPipe has a write to a pipe without a reader fail, where the signal
// would end the program in the middle of its work. Programs that are started get
// the signal as ever.
func catchBrokenPipe() (restore func()) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGPIPE)
	return func() { signal.Stop(caught) }
}

// warnf tells on standard error of something that the user should know although
// the command goes on.
func (s *session) warnf(format string, args ...any) { s.remarkf("warning", format, args...) }

// noticef tells there of something that needs no attention.
func (s *session) noticef(format string, args ...any) { s.remarkf("notice", format, args...) }

// remarkf writes a line; with -o json it is an object, as an error is.
func (s *session) remarkf(kind, format string, args ...any) {
	text := clean(secret.Hide(fmt.Sprintf(format, args...)))
	if s.errStyle.terminal {
		text = localTimes(text, s.opts.Now())
	}
	switch {
	case s.format == "json":
		_ = writeJSONLine(s.err, map[string]string{kind: text})
	case kind == "warning":
		fmt.Fprintf(s.err, "doproxy: warning: %s\n", text)
	default:
		fmt.Fprintf(s.err, "doproxy: %s\n", text)
	}
}
