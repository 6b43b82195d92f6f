package stats

import "testing"

func TestServerErrorsAreNotTimed(t *testing.T) {
	var logs ResponseLogs
	logs.Read(1, "1 www web/a 0/0/0/20/20 200 5\n2 www web/a 0/0/0/20/20 404 5\n3 www web/a 0/0/0/1/1 500 5")
	times := logs.Take(func(int) bool { return true })
	if got := times["web"]["a"].Count(); got != 2 {
		t.Errorf("got %d response times, want 2", got)
	}
}
