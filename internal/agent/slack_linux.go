package agent

import (
	"syscall"
	"time"
)

// timerSlack is by how much the kernel may let a timer be late.
const timerSlack = time.Millisecond

// relaxTimers sets the timer slack of the agent's threads, and so of the programs that it starts. While any goroutine runs, Go's monitor
// thread would otherwise wake every 70 µs, which is a quarter of what an agent takes. What comes from the network is not delayed.
// A build with cgo cannot do that.
func relaxTimers() error {
	if _, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(timerSlack), 0); errno != 0 {
		return errno
	}
	return nil
}
