package inventory

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// latestRuntime is the Container.RuntimeVersion of new templates.
const latestRuntime = 1

const runtimeFeature = "pools/template.container.runtime_version"

// WithRuntimeVersion returns a pool's next template with the container defaults that its droplets get. A template that shares droplets
// with a stored one keeps that one's, so that healing does not mix them. p is nil for a new pool.
func (s *State) WithRuntimeVersion(p *Pool, t Template, isFromBackup bool) Template {
	if t.Container == nil {
		return t
	}
	t.Container = new(*t.Container)
	var stored []Template
	if p != nil {
		stored = append(stored, p.Template)
		for _, g := range s.PoolGenerations(p.Name) {
			stored = append(stored, g.Template)
		}
	}
	hashes := t.Hashes()
	i := slices.IndexFunc(stored, func(old Template) bool {
		return slices.ContainsFunc(old.Hashes(), func(hash string) bool { return slices.Contains(hashes, hash) })
	})
	switch _, known := s.olderNodes(); {
	case i >= 0:
		t.Container.RuntimeVersion = stored[i].Container.RuntimeVersion
	case isFromBackup:
	case known < featureNumbers[runtimeFeature]: // an older leader would ignore it
		t.Container.RuntimeVersion = 0
	default:
		t.Container.RuntimeVersion = latestRuntime
	}
	return t
}

var memoryPattern = regexp.MustCompile(`^(\d{1,6}(?:\.\d+)?)([mg])i?b?$`)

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

var signalPattern = regexp.MustCompile(`^(?:SIG)?(?:HUP|INT|QUIT|ABRT|KILL|USR[12]|ALRM|TERM|CONT|TSTP|URG|WINCH|PWR|RTMIN(?:\+[12]?\d)?)$`)

func checkSignal(s string) string {
	return unless(signalPattern.MatchString(s), "must be the name of a signal, such as SIGTERM, SIGINT or SIGQUIT")
}
