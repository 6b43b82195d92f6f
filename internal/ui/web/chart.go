package web

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/ui/view"
)

// Paths are drawn in a box of this size, which the browser stretches.
const (
	chartWidth  = 600.0
	chartHeight = 100.0
)

// timeline is a set of charts, which share a time axis and markers.
type timeline struct {
	Since, Until time.Time
	Charts       []chart
	Markers      []marker
	IsPartial    bool // a node did not record some completed steps

	periods []period // one for each value of a series
}

type period struct{ start, end time.Time }

type chart struct {
	Title  string
	Series []series
	Peak   string   // the highest value
	Levels []string // the labels of the grid lines, from the top
	// Points has a JSON array for each period, which the script shows on hover: its start and end in seconds since 1970, and its values.
	Points string
}

type series struct {
	Label, Class string
	Path         string // in SVG notation
	IsZero       bool   // no value is above zero

	values []float64 // NaN if unknown
}

type marker struct {
	X, Kind, Text string
	Pool          string // only in the charts of several pools
	Time          time.Time
}

// tick is a label of the time axis.
type tick struct {
	X    string
	Time time.Time
}

// newTimeline draws charts whose series have a value for each period. There must be at least one period.
func newTimeline(periods []period, until time.Time, charts []chart) *timeline {
	t := &timeline{Since: periods[0].start, Until: until, Charts: charts, periods: periods}
	for i := range charts {
		t.draw(&charts[i])
	}
	return t
}

func (t *timeline) draw(c *chart) {
	peak := 0.0
	for i, s := range c.Series {
		highest := s.highest()
		c.Series[i].IsZero = highest == 0
		peak = max(peak, highest)
	}
	step := gridStep(peak)
	c.Peak = view.Amount(peak)
	c.Levels = []string{axisNumber(2 * step), axisNumber(step), "0"}

	for i, s := range c.Series {
		c.Series[i].Path = t.path(s, 2*step)
	}
	c.Points = t.points(c.Series)
}

func (s series) highest() (highest float64) {
	for _, v := range s.values {
		if v > highest { // false for NaN
			highest = v
		}
	}
	return highest
}

// gridStep returns the smallest round integer of which two exceed peak.
func gridStep(peak float64) float64 {
	for power := 1.0; power < 1e15; power *= 10 {
		for _, factor := range []float64{1, 1.5, 2, 2.5, 3, 4, 5, 6, 8} {
			if step := math.Floor(factor * power); 2*step > peak {
				return step
			}
		}
	}
	return peak
}

// axisNumber writes a round number in a few characters.
func axisNumber(n float64) string {
	switch {
	case n >= 1e6:
		return view.Amount(n/1e6) + "M"
	case n >= 1e3:
		return view.Amount(n/1e3) + "k"
	}
	return view.Amount(n)
}

// path draws each value as a step. Unrecorded periods and unknown values are gaps, not zeros.
func (t *timeline) path(s series, top float64) string {
	var b strings.Builder
	var end time.Time
	for i, p := range t.periods {
		if math.IsNaN(s.values[i]) {
			continue
		}
		move := "V"
		if p.start.After(end) {
			move = fmt.Sprintf("M%.1f,", chartWidth*t.share(p.start))
		}
		end = p.end
		fmt.Fprintf(&b, "%s%.1fH%.1f", move, chartHeight*(1-s.values[i]/top), chartWidth*t.share(end))
	}
	return b.String()
}

func (t *timeline) points(all []series) string {
	rows := make([][]any, len(t.periods))
	for i, p := range t.periods {
		rows[i] = []any{p.start.Unix(), p.end.Unix()}
		for _, s := range all {
			var value any // null if unknown
			if v := s.values[i]; !math.IsNaN(v) && !math.IsInf(v, 0) {
				value = json.Number(view.Amount(v))
			}
			rows[i] = append(rows[i], value)
		}
	}
	text, _ := json.Marshal(rows) // they are numbers
	return string(text)
}

// share returns the position of a time, from 0 at the left edge to 1 at the right.
func (t *timeline) share(at time.Time) float64 {
	return min(1, at.Sub(t.Since).Seconds()/max(1, t.Until.Sub(t.Since).Seconds()))
}

func (t *timeline) percent(at time.Time) string { return fmt.Sprintf("%.1f%%", 100*t.share(at)) }

// Ticks returns a few round times, leaving room for their labels at the edges.
func (t *timeline) Ticks() (all []tick) {
	const most, margin = 6, 0.04
	span := t.Until.Sub(t.Since)
	interval := 6 * time.Hour
	for _, minutes := range []int{180, 120, 60, 30, 15, 10, 5, 2, 1} {
		if shorter := time.Duration(minutes) * time.Minute; span <= most*shorter {
			interval = shorter
		}
	}

	for at := t.Since.Truncate(interval); at.Before(t.Until) && len(all) < most; at = at.Add(interval) {
		if share := t.share(at); share >= 0 && share < 1-margin {
			all = append(all, tick{t.percent(at), at})
		}
	}
	if len(all) == 0 {
		return []tick{{"0%", t.Since}}
	}
	return all
}
