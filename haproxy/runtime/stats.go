package runtime

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// RowKind is what a row of statistics is about; the values are those of its column "type".
type RowKind uint8

// The kinds of rows.
const (
	FrontendRow RowKind = iota
	BackendRow
	ServerRow
)

// Row is what HAProxy has counted for one frontend, backend or server ("show stat").
type Row struct {
	Kind  RowKind
	Proxy string // the name of the frontend or backend
	Name  string // of the server; FRONTEND or BACKEND for the others
	Key   string // Proxy/Name
	// Status is HAProxy's word: UP, DRAIN, DOWN, MAINT, "UP 1/3" …; Check is that of the
	// last health check that has ended, such as L7OK or L4CON.
	Status, Check string
	CheckTime     time.Duration // that the last check took, in whole milliseconds
	IsRedirected  bool          // the last check passed with a 3xx status
	IsRateLimited bool          // the last check passed with status 429
	IsRefused     bool          // the last check reached the machine, and found the port closed
	IsFull        bool          // a frontend is at its own maxconn
	// Sessions are now: the connections of a frontend, and the requests of a backend, those that wait for a server
	// included. In TCP mode, and after an upgrade, a connection is one request.
	Sessions int
	Queue    int // requests that wait now
	Weight   int
	Usable   int // of a backend: how many of its servers are up and have weight
	Totals
}

// Totals is what a worker has counted for a backend or server since it began. A backend in TCP mode has ConnectErrors alone.
type Totals struct {
	// Requests are counted when they come ("stot"), not when they are answered as in "req_tot": a backend that cannot keep
	// up has them all the same. A server has one for each try, so that no error is more than all.
	Requests int64
	// ClientErrors are 4xx responses. Those that HAProxy generates do not count for a server.
	ClientErrors int64
	// ServerErrors are answers of 500 and above. Those that HAProxy gives itself count for the backend alone.
	ServerErrors int64
	// StaleErrors are those of a server's ServerErrors that stale tabs got. Only HAProxy's log has them.
	StaleErrors int64
	// ConnectErrors are tries that did not reach a server. Those after which another try was made count for the server alone.
	ConnectErrors int64
	// ResponseErrors are answers that a server did not give, not in time, or not whole ("eresp").
	ResponseErrors int64
	// Unanswered are a server's Requests without response headers so far. In TCP mode they are its ConnectErrors.
	Unanswered int64
	// Aborts are HTTP transfers that ended early on a server's side ("srv_abrt"), which includes idle timeouts.
	Aborts int64
	// ResponseTime is the moving average of the time until an answer began, in whole milliseconds; see
	// ResponseTimeSamples. It is 0 in TCP mode.
	ResponseTime time.Duration
}

// ResponseTimeSamples is of how many requests HAProxy's moving averages are (TIME_STATS_SAMPLES): each new one replaces
// this part of the sum, once there are so many.
const ResponseTimeSamples = 512

// IsChecked says whether at least one health check of the server has ended.
func (r *Row) IsChecked() bool { return r.Check != "" && r.Check != "UNK" && r.Check != "INI" }

// IsUp says whether the last check passed and HAProxy takes the server for up.
func (r *Row) IsUp() bool {
	switch r.Check {
	case "L4OK", "L6OK", "L7OK", "L7OKC":
		return !strings.HasPrefix(r.Status, "DOWN") && !strings.HasPrefix(r.Status, "MAINT")
	}
	return false
}

// Questions whose answers a StatsReader reads.
const (
	// StatsOfProxies asks for the rows of all frontends and backends, StatsOfAll for those of their servers, too.
	StatsOfProxies = "show stat -1 3 -1"
	StatsOfAll     = "show stat -1 7 -1"
)

// StatsOfServer asks for the row of one server, by its numeric id.
func StatsOfServer(backend string, id uint32) string {
	return "show stat " + backend + " 4 " + strconv.FormatUint(uint64(id), 10)
}

// Stats asks the worker for figures and gives each row to f, which must not keep it.
func (c *Client) Stats(ctx context.Context, r *StatsReader, f func(*Row), questions ...string) error {
	return c.scan(ctx, func(answer []byte) error { return r.Read(answer, f) }, questions...)
}

// StatsReader reads answers of "show stat". It remembers the names between answers, so
// that those of a thousand servers are not made anew each time. It also remembers the details of each
// server's last health check, so one reader should read one worker at a time. Its zero value is ready.
type StatsReader struct {
	columns []column // by position
	fields  [columnCount][]byte
	names   map[string]rowName // by Row.Key
	words   map[string]string
	ended   map[string]checkResult // by Row.Key
	key     []byte
}

type rowName struct{ key, proxy, name string }

// checkResult is how a health check ended. HAProxy keeps its status while the next one runs, but clears the rest.
type checkResult struct {
	status    string // such as L7STS
	code      int    // of the HTTP response
	isRefused bool
}

// column is a column of "show stat" that is read.
type column uint8

const (
	columnOther column = iota
	columnProxy
	columnName
	columnQueue
	columnSessions
	columnSessionLimit
	columnStatus
	columnWeight
	columnType
	columnCheck
	columnCheckTime
	columnCheckCode
	columnCheckText
	columnActive
	columnBackup
	columnMode
	columnRequests
	columnClientErrors
	columnServerErrors
	columnConnectErrors
	columnResponseErrors
	columnRetries
	columnRedispatches
	columnResponseTime
	columnResponses
	columnAborts
	columnCount
)

var columnsByName = map[string]column{
	"pxname": columnProxy, "svname": columnName, "qcur": columnQueue, "scur": columnSessions, "slim": columnSessionLimit,
	"status": columnStatus, "uweight": columnWeight, "type": columnType, "check_status": columnCheck, "check_duration": columnCheckTime,
	"check_code": columnCheckCode, "act": columnActive, "bck": columnBackup, "mode": columnMode,
	"stot": columnRequests, "hrsp_5xx": columnServerErrors, "econ": columnConnectErrors, "eresp": columnResponseErrors,
	"wretr": columnRetries, "wredis": columnRedispatches, "rtime": columnResponseTime, "last_chk": columnCheckText,
	"hrsp_4xx": columnClientErrors, "req_tot": columnResponses, "srv_abrt": columnAborts,
}

var optionalColumns = []column{columnSessionLimit, columnCheckText, columnClientErrors, columnResponses, columnAborts}

// Read gives each row of an answer to f, which must not keep it.
func (r *StatsReader) Read(answer []byte, f func(*Row)) error {
	header, rest, _ := bytes.Cut(answer, []byte("\n"))
	if !bytes.HasPrefix(header, []byte("# pxname,")) {
		return fmt.Errorf("unknown format: %.80q", header)
	}
	if err := r.readHeader(header[2:]); err != nil {
		return err
	}
	if r.names == nil {
		r.names, r.words = map[string]rowName{}, map[string]string{}
		r.ended = map[string]checkResult{}
	}
	var row Row
	for len(rest) > 0 {
		r.fields = [columnCount][]byte{}
		for _, c := range r.columns {
			var isLast bool
			r.fields[c], rest, isLast = cutField(rest)
			if isLast {
				break
			}
		}
		_, rest, _ = bytes.Cut(rest, []byte("\n"))
		if len(r.fields[columnName]) == 0 {
			continue
		}
		r.readRow(&row)
		f(&row)
	}
	return nil
}

// readHeader notes where the columns are, up to the last one that is read.
func (r *StatsReader) readHeader(header []byte) error {
	r.columns = r.columns[:0]
	left := len(columnsByName) - len(optionalColumns)
	for name := range bytes.SplitSeq(header, []byte(",")) {
		c, isRead := columnsByName[string(name)]
		r.columns = append(r.columns, c)
		if isRead && !slices.Contains(optionalColumns, c) {
			left--
		}
		if left == 0 {
			return nil
		}
	}
	return fmt.Errorf("the response lacks %d required columns", left)
}

func (r *StatsReader) readRow(row *Row) {
	figure := func(c column) int { return number(r.fields[c]) }
	n := r.nameOf(r.fields[columnProxy], r.fields[columnName])
	check := r.readCheck(n.key)
	*row = Row{
		Kind: RowKind(figure(columnType)), Proxy: n.proxy, Name: n.name, Key: n.key,
		Status:    r.word(r.fields[columnStatus]),
		Check:     check.status,
		CheckTime: time.Duration(figure(columnCheckTime)) * time.Millisecond,
		Sessions:  figure(columnSessions), Queue: figure(columnQueue), Weight: figure(columnWeight),
		Usable: figure(columnActive) + figure(columnBackup),
	}
	row.IsRedirected = row.Check == "L7OK" && check.code/100 == 3
	row.IsRateLimited = row.Check == "L7OK" && check.code == http.StatusTooManyRequests
	row.IsRefused = check.isRefused
	if row.Kind == FrontendRow && len(r.fields[columnSessionLimit]) > 0 {
		row.IsFull = row.Sessions >= figure(columnSessionLimit)
	}
	if row.Check == "L7STS" { // a wrong status, which says more than that it is wrong
		row.Check = r.word(strconv.AppendInt([]byte("L7STS/"), int64(check.code), 10))
	}
	row.ConnectErrors = int64(figure(columnConnectErrors))
	if row.Kind == ServerRow {
		row.ConnectErrors += int64(figure(columnRetries) + figure(columnRedispatches))
		row.ResponseErrors = int64(figure(columnResponseErrors))
		if string(r.fields[columnMode]) != "http" {
			row.Unanswered = row.ConnectErrors
		} else if len(r.fields[columnResponses]) > 0 {
			row.Unanswered, row.Aborts = int64(figure(columnRequests)-figure(columnResponses)), int64(figure(columnAborts))
		}
	}
	if row.Kind == ServerRow || string(r.fields[columnMode]) == "http" {
		row.Requests, row.ServerErrors = int64(figure(columnRequests)), int64(figure(columnServerErrors))
		row.ClientErrors = int64(figure(columnClientErrors))
		row.ResponseTime = time.Duration(figure(columnResponseTime)) * time.Millisecond
	}
}

// readCheck returns the result of a row's last health check. While the next one runs, it has the details that were last seen.
func (r *StatsReader) readCheck(key string) checkResult {
	status, isRunning := bytes.CutPrefix(r.fields[columnCheck], []byte("* "))
	check := checkResult{status: r.word(status), code: number(r.fields[columnCheckCode])}
	check.isRefused = check.status == "L4CON" && bytes.Contains(bytes.ToLower(r.fields[columnCheckText]), []byte("refused"))

	last := r.ended[key]
	if isRunning && check.status == last.status {
		return last
	}
	if check != last {
		r.ended[key] = check
	}
	return check
}

// maxNames bounds the names that a StatsReader remembers.
const maxNames = 20_000

func (r *StatsReader) nameOf(proxy, name []byte) rowName {
	r.key = append(append(append(r.key[:0], proxy...), '/'), name...)
	n, ok := r.names[string(r.key)]
	if !ok {
		if len(r.names) > maxNames { // most are gone for good
			clear(r.names)
			clear(r.ended)
		}
		key := string(r.key)
		n = rowName{key: key, proxy: key[:len(proxy)], name: key[len(proxy)+1:]}
		r.names[key] = n
	}
	return n
}

// word returns the string of b, the same one for the same bytes.
func (r *StatsReader) word(b []byte) string {
	if w, ok := r.words[string(b)]; ok {
		return w
	}
	if len(r.words) > 1000 {
		clear(r.words)
	}
	w := string(b)
	r.words[w] = w
	return w
}

// cutField cuts the first field off a row. isLast says that the row ended with
// it; the newline stays in rest.
func cutField(b []byte) (field, rest []byte, isLast bool) {
	if len(b) > 0 && b[0] == '"' {
		for i := 1; i < len(b); i++ {
			if b[i] != '"' {
				continue
			}
			if i+1 < len(b) && b[i+1] == '"' {
				i++
				continue
			}
			field, rest = b[1:i], b[i+1:]
			if len(rest) > 0 && rest[0] == ',' {
				return field, rest[1:], false
			}
			return field, rest, true
		}
	}
	for i, c := range b {
		switch c {
		case ',':
			return b[:i], b[i+1:], false
		case '\n':
			return b[:i], b[i:], true
		}
	}
	return b, nil, true
}
