package agent

import (
	"errors"
	"syscall"
	"testing"
	"time"
)

func TestTimersMayBeLate(t *testing.T) {
	if err := relaxTimers(); errors.Is(err, syscall.ENOTSUP) {
		t.Skip("built with cgo, as for the race detector")
	} else if err != nil {
		t.Fatal(err)
	}
	if slack, _, _ := syscall.Syscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0); time.Duration(slack) != timerSlack {
		t.Errorf("the timer slack is %s", time.Duration(slack))
	}
}
