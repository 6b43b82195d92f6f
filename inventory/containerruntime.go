package inventory

import (
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// WithRuntimeVersion returns a pool's next template with the Container.RuntimeVersion to store. An unchanged template keeps the stored
// one, so that an unchanged file writes nothing. p is nil for a new pool.
func (t Template) WithRuntimeVersion(p *Pool) Template {
	if t.Container == nil {
		return t
	}

	t.Container = new(*t.Container)
	t.Container.RuntimeVersion = 1
	if p != nil && t.Equals(&p.Template) {
		t.Container.RuntimeVersion = p.Template.Container.RuntimeVersion
	}
	return t
}

var memoryPattern = lazyregexp.New(`^(\d{1,6}(?:\.\d+)?)([mg])i?b?$`)

// MemoryMiB returns the memory limit. It is zero for the default, and negative for none.
func (c *Container) MemoryMiB() int { return parseMemory(c.Memory) }

func parseMemory(text string) int {
	if text == "none" {
		return -1
	}
	m := memoryPattern.FindStringSubmatch(strings.ToLower(text))
	if m == nil {
		return 0
	}
	size, _ := strconv.ParseFloat(m[1], 64) // the pattern admits only numbers
	if m[2] == "g" {
		size *= 1024
	}
	return int(size)
}

func checkMemory(s string) string {
	size := parseMemory(s)
	return unless(size < 0 || size >= 16, "must be a size of at least 16m, such as 512m or 1.5g, or none")
}

var signalPattern = lazyregexp.New(`^(?:SIG)?(?:HUP|INT|QUIT|ABRT|KILL|USR[12]|ALRM|TERM|CONT|TSTP|URG|WINCH|PWR|RTMIN(?:\+[12]?\d)?)$`)

func checkSignal(s string) string {
	return unless(signalPattern.MatchString(s), "must be the name of a signal, such as SIGTERM, SIGINT or SIGQUIT")
}
