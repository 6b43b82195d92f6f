package replay

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// columns says where a trace's figures are in the rows of a table. One that is missing is -1.
type columns struct {
	time, requests, inFlight, queued int
	// isCount says that requests are those of the time until the next row, and not of a second.
	isCount bool
	// isGuess says that the name of the column does not say that it has requests.
	isGuess bool
	names   []string
}

// The names that columns have in exports, as plainName returns them. The first is our own.
var (
	timeNames = []string{
		"time_s", "time", "timestamp", "date", "datetime", "date_time", "date_and_time", "time_utc", "timestamp_utc", "timebucket",
	}
	rateNames = []string{
		"rps", "requests_per_second", "requests_s", "requests_sec", "request_rate", "req_s", "req_sec", "reqps", "reqs_s", "qps",
	}
	countNames = []string{"requestcount", "request_count", "requests_count", "number_of_requests"}
	labelNames = []string{"label", "full_label", "metric", "metricname", "metric_name"}
)

// plainName returns the name of a column without regard to how it is written: "Time (s)" is time_s.
func plainName(name string) string {
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return strings.Join(words, "_")
}

func isTimeName(cell string) bool { return slices.Contains(timeNames, plainName(cell)) }

func isLoadName(cell string) bool {
	return slices.Contains(rateNames, plainName(cell)) || slices.Contains(countNames, plainName(cell))
}

// headerOf returns the place of the row that names the columns, below titles and what else an export has there; -1 if there is none.
func headerOf(rows []row) int {
	has := func(r row, isName func(string) bool) bool { return slices.ContainsFunc(r.cells, isName) }
	rows = rows[:min(len(rows), headLines)]
	if i := slices.IndexFunc(rows, func(r row) bool { return has(r, isTimeName) && has(r, isLoadName) }); i >= 0 {
		return i
	}
	for i, r := range slices.Backward(rows) { // titles may have such a word, too
		if len(r.cells) > 1 && has(r, isTimeName) {
			return i
		}
	}
	return -1
}

// headerOfLabels returns the names of the columns of an export that has, like CloudWatch's, rows such as "Label,RequestCount" above
// its values, and how many rows these are.
func headerOfLabels(rows []row) (names []string, above int) {
	for i, r := range rows[:min(len(rows), headLines)] {
		if _, err := parseDate(r.cells[0]); err == nil {
			return names, i
		}
		if slices.Contains(labelNames, plainName(r.cells[0])) && len(r.cells) > 1 {
			names = append([]string{"time"}, r.cells[1:]...)
		}
	}
	return nil, 0
}

var errColumns = errors.New("expected time_s and rps: use these names for the time and requests-per-second columns")

// findColumns finds the figures by the names of the columns.
func findColumns(names []string) (c columns, err error) {
	c = columns{names: names, inFlight: -1, queued: -1}
	if c.time, err = findColumn(names, timeNames); err != nil {
		return c, err
	}
	if c.requests, err = findColumn(names, rateNames); err != nil {
		return c, err
	}
	if c.requests < 0 {
		c.requests, err = findColumn(names, countNames)
		c.isCount = c.requests >= 0
	}
	if err == nil {
		c.inFlight, err = findColumn(names, []string{"in_flight"})
	}
	if err == nil {
		c.queued, err = findColumn(names, []string{"queued"})
	}
	return c, err
}

// guessRequests takes the only other column of numbers for the requests. Grafana names a column after its query or legend.
func (c *columns) guessRequests(rows []row) {
	var others []int
	for i, name := range c.names {
		isTaken := i == c.time || i == c.inFlight || i == c.queued
		if !isTaken && name != "" && plainName(name) != "series" {
			others = append(others, i)
		}
	}
	if len(others) > 1 {
		others = slices.DeleteFunc(others, func(place int) bool { return isText(rows, place) })
	}
	if len(others) == 1 {
		c.requests, c.isGuess = others[0], true
	}
}

// amount matches a cell that is a number, with or without a unit of one word.
var amount = regexp.MustCompile(`^[-+]?[.,]?\d[\d.,'’eE+\-\p{Zs}]*(?:(?:Mil|[kKM])\p{Zs}*)?[a-zA-Z/%]*$`)

// isText reports whether a column has remarks or labels: it is empty, or most of its values are not numbers.
func isText(rows []row, place int) bool {
	numbers, texts := 0, 0
	for _, r := range rows {
		switch {
		case place >= len(r.cells) || slices.Contains(missingValues, strings.ToLower(r.cells[place])):
		case amount.MatchString(r.cells[place]):
			numbers++
		default:
			texts++
		}
	}
	return numbers == 0 || texts > numbers
}

// findColumn returns the column that has one of the names; -1 if there is none. Our own name prevails.
func findColumn(names, wanted []string) (int, error) {
	found := -1
	for _, own := range []bool{true, false} {
		for i, name := range names {
			if own && plainName(name) != wanted[0] || !own && !slices.Contains(wanted, plainName(name)) {
				continue
			}
			if found >= 0 {
				return -1, fmt.Errorf("the columns %d and %d may both be %s: remove or rename one of them", found+1, i+1, wanted[0])
			}
			found = i
		}
		if found >= 0 {
			break
		}
	}
	return found, nil
}
