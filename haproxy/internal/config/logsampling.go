package config

import (
	"fmt"
	"hash/crc32"
	"slices"
)

// LogSamplingRange is the range of the random number that a backend's sampling rule draws for each response.
const LogSamplingRange = 1024

// LogSamplingACL returns the ID of the ACL that lists the random numbers for which a backend logs nothing. It is empty after a reload.
// The ID is far above those that HAProxy assigns.
func LogSamplingACL(backend string) uint32 { return 1<<30 | crc32.ChecksumIEEE([]byte(backend))>>2 }

// setLogSampling gives HTTP backends their sampling rules, unless the operator's log has every request.
func (v *view) setLogSampling() {
	if v.Global.Log != "" && slices.Contains([]string{"", "info", "debug"}, v.Global.LogLevel) {
		return
	}
	taken := map[uint32]bool{} // HAProxy rejects a duplicate ID
	for i := range v.Backends {
		b := &v.Backends[i]
		if id := LogSamplingACL(b.Name); b.TCPPort == 0 && !taken[id] {
			taken[id] = true
			b.LogSamplingRule = fmt.Sprintf("http-response set-log-level silent if { rand(%d) -u %d } { status lt 500 }", LogSamplingRange, id)
		}
	}
}
