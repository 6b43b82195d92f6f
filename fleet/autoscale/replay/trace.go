package replay

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
)

// Trace is recorded load, one row for the time from it to the next.
type Trace struct {
	// Start is when the first row was recorded.
	Start time.Time
	Rows  []Row
	// HasConcurrency says that the rows have a Concurrency.
	HasConcurrency bool
	// Notes say for people how the file was read where that was not certain.
	Notes []string
}

// Row is the load from a moment on.
type Row struct {
	Time time.Duration // since the first row
	Load Load
}

// Load is what clients ask for at a moment.
type Load struct {
	Requests float64 // a second
	// Concurrency is how many requests are in flight and queued; zero if the trace does not have it.
	Concurrency float64
}

// Interpolation says what the load is between two rows.
type Interpolation string

const (
	// Linear draws a straight line from row to row.
	Linear Interpolation = "linear"
	// Hold keeps a row's load until the next.
	Hold Interpolation = "hold"
)

// ReadTrace reads a CSV file with the columns time_s and rps (requests a second), as well as in_flight and queued (requests) if it has
// them, or one that a monitoring system or a spreadsheet has written. Other columns are passed over. Times are Unix times, count from a
// Monday, 0:00 UTC, or are dates. Errors name the line, and Notes what was not certain.
func ReadTrace(r io.Reader) (*Trace, error) {
	file, err := readTable(r, func(rows []row) bool { return headerOf(rows) >= 0 })
	if err != nil {
		return nil, err
	}
	if len(file.rows) == 0 {
		return nil, errors.New("line 1: expected the columns time_s,rps: the file is empty")
	}
	at := headerOf(file.rows)
	names, above := headerOfLabels(file.rows)
	if at >= 0 {
		names, above = file.rows[at].cells, at+1
	}
	if names == nil {
		return nil, fmt.Errorf("line %d: the columns are %q: %w", file.rows[0].line, file.rows[0].cells, errColumns)
	}
	c, err := findColumns(names)
	if err == nil && c.requests < 0 {
		c.guessRequests(file.rows[above:])
	}
	line := file.rows[max(at, 0)].line
	if err == nil && (c.time < 0 || c.requests < 0) {
		err = fmt.Errorf("the columns are %q: %w", names, errColumns)
	}
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", line, err)
	}
	return traceOf(file, file.rows[above:], c, line)
}

// traceOf makes a trace of the rows below the names of the columns, which are in a line.
func traceOf(file *table, rows []row, c columns, line int) (*Trace, error) {
	t := Trace{HasConcurrency: c.inFlight >= 0}
	known, err := c.known(rows)
	if err != nil {
		return nil, err
	}
	if gaps := len(rows) - len(known); gaps > 0 {
		t.Notes = append(t.Notes, fmt.Sprintf("skipped rows without a value: %d of %d", gaps, len(rows)))
	}
	switch {
	case len(known) < 2 && c.isGuess:
		return nil, fmt.Errorf("line %d: the columns are %q: %w", line, c.names, errColumns)
	case len(known) < 2 && len(rows) > 1:
		return nil, fmt.Errorf("line %d: %d of the %d rows have a value in the column %s: a trace needs at least two", line, len(known),
			len(rows), c.names[c.requests])
	case len(known) < 2:
		return nil, fmt.Errorf("%d rows: a trace needs at least two", len(known))
	}
	times, isRelative, err := parseTimes(columnOf(known, c.time), file.separator, c.names[c.time])
	if err != nil {
		return nil, named(c.names[c.time], err)
	}
	values := make([][]float64, 3)
	for i, place := range []int{c.requests, c.inFlight, c.queued} {
		isRate := false
		if place < 0 {
			values[i] = make([]float64, len(known))
		} else if values[i], isRate, err = parseLoad(columnOf(known, place), file.separator, place == c.requests); err != nil {
			return nil, named(c.names[place], err)
		}
		if isRate { // the unit overrides what the name suggests
			c.isCount, c.isGuess = false, false
		}
	}
	if times[0].After(times[len(times)-1]) { // the newest is first
		slices.Reverse(times)
		slices.Reverse(known)
		for _, v := range values {
			slices.Reverse(v)
		}
	}
	t.Start = times[0]
	for i, at := range times {
		if i > 0 && !at.After(times[i-1]) {
			return nil, fmt.Errorf("line %d: %s: %s is not after the previous row: sort the rows by time", known[i].line, c.names[c.time],
				known[i].cells[c.time])
		}
		t.Rows = append(t.Rows, Row{Time: at.Sub(t.Start), Load: Load{Requests: values[0][i], Concurrency: values[1][i] + values[2][i]}})
	}
	if c.isGuess && isRelative {
		return nil, fmt.Errorf("line %d: the columns are %q: %w", line, c.names, errColumns)
	}
	t.explain(c)
	return &t, nil
}

// explain makes requests a second of those that a column has for each row, and notes what was not certain of it.
func (t *Trace) explain(c columns) {
	name := c.names[c.requests]
	switch {
	case c.isGuess:
		t.Notes = append(t.Notes, fmt.Sprintf("the column %q is read as requests per second", name))
	case c.isCount:
		t.Notes = append(t.Notes, fmt.Sprintf("the column %q is read as a request count per interval; the first interval is %s", name,
			t.Rows[1].Time))
		for i := range t.Rows {
			next := min(i+1, len(t.Rows)-1) // the last row is as long as the one before
			t.Rows[i].Load.Requests /= (t.Rows[next].Time - t.Rows[next-1].Time).Seconds()
		}
	}
}

// missingValues stand for a value that there is none of: Prometheus writes NaN for 0/0, spreadsheets #N/A, R NA.
var missingValues = []string{"", "null", "none", "nan", "na", "n/a", "#n/a", "-", "–"}

// known returns the rows that have a load: a monitoring system leaves it out where it has none.
func (c *columns) known(rows []row) (known []row, err error) {
	isMissing := func(r row, place int) bool {
		return place >= 0 && slices.Contains(missingValues, strings.ToLower(r.cells[place]))
	}
	for _, r := range rows {
		least := max(c.time, c.requests, c.inFlight, c.queued) + 1
		isMore := len(r.cells) > len(c.names) && strings.Join(r.cells[len(c.names):], "") != ""
		switch {
		case len(r.cells) < least || isMore:
			return nil, fmt.Errorf("line %d: wrong number of fields: %d, where the header has %d; put numbers with a comma in quotes", r.line,
				len(r.cells), len(c.names))
		case r.cells[c.time] == "":
			return nil, fmt.Errorf("line %d: %s is missing: remove the row, or add its time", r.line, c.names[c.time])
		case isMissing(r, c.requests) || isMissing(r, c.inFlight) || isMissing(r, c.queued):
		default:
			known = append(known, r)
		}
	}
	return known, nil
}

func columnOf(rows []row, place int) (column []cell) {
	for _, r := range rows {
		column = append(column, cell{r.line, r.cells[place]})
	}
	return column
}

// cellError says what is wrong in a line.
type cellError struct {
	line   int
	column string // empty until it is known
	err    error
}

func atLine(line int, format string, args ...any) error {
	return &cellError{line: line, err: fmt.Errorf(format, args...)}
}

func (e *cellError) Error() string {
	if e.column == "" {
		return fmt.Sprintf("line %d: %v", e.line, e.err)
	}
	return fmt.Sprintf("line %d: %s: %v", e.line, e.column, e.err)
}

func (e *cellError) Unwrap() error { return e.err }

// named adds the name of a column to a cellError.
func named(column string, err error) error {
	if e, ok := errors.AsType[*cellError](err); ok {
		e.column = column
	}
	return err
}

// unixTimes begin in 2001.
const unixTimes = 1e9

// startOf returns the time that a time_s means. No trace is as long as Unix times are great.
func startOf(s float64) time.Time {
	if s >= unixTimes {
		return time.Unix(0, 0).Add(seconds(s)).UTC()
	}
	return time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC).Add(seconds(s))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// Steps returns the load at each evaluation, multiplied by scale.
func (t *Trace) Steps(how Interpolation, scale float64) []Load {
	last := t.Rows[len(t.Rows)-1].Time
	steps := make([]Load, 0, last/autoscale.Interval)
	row := 0
	for at := time.Duration(0); at < last; at += autoscale.Interval {
		for t.Rows[row+1].Time <= at {
			row++
		}
		from, to := t.Rows[row], t.Rows[row+1]
		passed := 0.0
		if how == Linear {
			passed = float64(at-from.Time) / float64(to.Time-from.Time)
		}
		steps = append(steps, Load{
			Requests:    scale * (from.Load.Requests + passed*(to.Load.Requests-from.Load.Requests)),
			Concurrency: scale * (from.Load.Concurrency + passed*(to.Load.Concurrency-from.Load.Concurrency)),
		})
	}
	return steps
}
