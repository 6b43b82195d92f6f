package runtime

import (
	"strconv"
	"strings"
	"time"
)

// ResponseLogs are the names of the ring buffer in HAProxy's memory to which the built-in template has the frontend log, the current
// one first. Each worker has its own.
var ResponseLogs = []string{"doproxy_responses", "doproxy"}

// ShowResponseLog asks for all lines that a ring buffer holds, the oldest first.
func ShowResponseLog(name string) string { return "show events " + name }

// HasResponseLog says whether the answer is that of a worker with such a ring buffer.
func HasResponseLog(answer string) bool {
	return !strings.HasPrefix(strings.TrimSpace(answer), "No such event sink")
}

// Response is what a line of HAProxy's log says of one answer.
type Response struct {
	Backend, Server string // parts of the line
	// Time is from the connection to the server until its answer began ("Tr"), in whole milliseconds.
	Time   time.Duration
	Status int
}

// ParseResponse finds "backend/server TR/Tw/Tc/Tr/Ta status" in a line. The HTTP log format has that before anything that
// a client can choose (configuration manual, 8.2.3 "HTTP log format"). It returns false for a line without it, and for a
// request to which no server gave an answer.
func ParseResponse(line string) (r Response, isAnswer bool) {
	var before string
	for line != "" {
		field, rest, _ := strings.Cut(line, " ")
		if strings.Count(field, "/") != 4 || strings.Trim(field, "/+-0123456789") != "" {
			before, line = field, rest
			continue
		}
		status, _, _ := strings.Cut(rest, " ")
		backend, server, isServer := strings.Cut(before, "/")
		ms, err := strconv.Atoi(strings.Split(field, "/")[3])
		code, errOfStatus := strconv.ParseUint(status, 10, 16)
		if err != nil || errOfStatus != nil || !isServer || ms < 0 {
			return Response{}, false
		}
		return Response{Backend: backend, Server: server, Time: time.Duration(ms) * time.Millisecond, Status: int(code)}, true
	}
	return Response{}, false
}
