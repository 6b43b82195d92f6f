package output

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// Writer is where a command's answer goes. A write never fails, so that a change
// of many parts is not left half made because its reader has gone or a disk is
// full; the first error is kept, and is reported when the work is done.
type Writer struct {
	W io.Writer
	// Filter changes what is written, if it is not nil.
	Filter func(string) string
	// Done is closed when the command is to end. A write that waits for its reader is given up soon after. Nil never is.
	Done <-chan struct{}

	mu       sync.Mutex
	firstErr error
}

// IsReadableByOthers says whether what is written goes to a file that other users of this machine can read.
func (o *Writer) IsReadableByOthers() bool {
	file, isFile := o.W.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular() && info.Mode().Perm()&0o044 != 0
}

func (o *Writer) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.firstErr == nil {
		text := string(p)
		if o.Filter != nil {
			text = o.Filter(text)
		}
		o.firstErr = o.write(text)
	}
	return len(p), nil
}

// writeGracePeriod is how long a write may take once the command is to end.
const writeGracePeriod = 500 * time.Millisecond

// ErrBlocked says that nobody read the output when the command was to end.
var ErrBlocked = errors.New("the reader closed the pipe")

func (o *Writer) write(text string) error {
	if o.Done == nil {
		_, err := io.WriteString(o.W, text)
		return err
	}
	written := make(chan error, 1)
	go func() { // it may never end: then the program does
		_, err := io.WriteString(o.W, text)
		written <- err
	}()
	select {
	case err := <-written:
		return err
	case <-o.Done:
	}
	select {
	case err := <-written:
		return err
	case <-time.After(writeGracePeriod):
		return ErrBlocked
	}
}

// Err is why a part of the output was lost; nil if all of it was written. What
// only shows, and would go on for ever, ends then.
func (o *Writer) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.firstErr
}
