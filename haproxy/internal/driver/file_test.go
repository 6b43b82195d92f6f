package driver

import (
	"testing"
	"time"
)

// A large file waits longer for further changes than a small one, and both are written while changes go on.
func TestLargeFileIsWrittenLessOften(t *testing.T) {
	for size, quiet := range map[int]time.Duration{0: time.Second, 5000: time.Second, 10 * quietBytes: 10 * time.Second} {
		began := time.Unix(1000, 0)
		now := began
		f := configFile{now: func() time.Time { return now }, quiet: time.Second, content: make([]byte, size)}
		for _, want := range []time.Duration{quiet, maxQuiet * quiet} {
			f.markChanged()
			if at, _ := f.dueAt(); at.Sub(began) != want {
				t.Errorf("a file of %d bytes is due after %s, want %s", size, at.Sub(began), want)
			}
			now = now.Add(time.Hour)
		}
	}
}
