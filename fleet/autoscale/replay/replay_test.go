package replay

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

var model = Model{
	Capacity: 100, Boot: 90 * time.Second, Min: 2, Max: 400, Target: 0.6, HourlyPrice: 0.01, Start: time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC),
}

func TestReadTrace(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		{"empty", "", "line 1: expected the columns time_s,rps"},
		{"other columns", "time,load\n1,2\n", `expected time_s and rps`},
		{"no number", "time_s,rps\n0,1\n5,many\n", `line 3: rps: "many"`},
		{"negative", "time_s,rps\n0,-1\n5,1\n", `line 2: rps: "-1"`},
		{"not a number", "time_s,rps\n0,Inf\n5,1\n", `line 2: rps: "Inf"`},
		{"an error of a spreadsheet", "time_s,rps\n0,#DIV/0!\n5,1\n", `line 2: rps: "#DIV/0!"`},
		{"back in time", "time_s,rps\n5,1\n5,1\n", "line 3: time_s: 5 is not after the previous row"},
		{"one row", "time_s,rps\n0,1\n", "1 rows: a trace needs at least two"},
		{"missing field", "time_s,rps\n0\n", "wrong number of fields"},
	} {
		if _, err := ReadTrace(strings.NewReader(test.text)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.name, err, test.want)
		}
	}
}

// Files are read as monitoring systems and spreadsheets write them, and people change them: each has the same three rows.
func TestReadExports(t *testing.T) {
	for _, test := range []struct{ name, text string }{
		{"clean", "time_s,rps\n1765152000,1300.5\n1765152300,1000\n1765152600,980.25\n"},
		{"a byte order mark, old Mac lines, spaces", "\ufeffTIME_S , RPS \r1765152000, 1300.5\r  \r1765152300,1000\r1765152600,980.25\r,\r"},
		{"UTF-16 with tabs", "\xff\xfe" + strings.Join(strings.Split("time_s\trps\n1765152000\t1300.5\n1765152300\t1000\n1765152600\t980.25\n", ""), "\x00") + "\x00"},
		{"titles, milliseconds, a remark", "Traffic of Monday,,\n,,\nTime,Requests/s,Remark\n1765152000000,1300.5,a\n1765152300000,1000,b\n1765152600000,980.25,\n"},
		{"ISO dates with zones", "timestamp,rps\n2025-12-08T01:00:00+01:00,1300.5\n2025-12-08T00:05:00Z,1000\n2025-12-08T00:10:00.000Z,980.25\n"},
		{"a German spreadsheet", "Date;rps\n08.12.2025 00:00;1.300,5\n08.12.2025 00:05;1.000\n08.12.2025 00:10;980,25\n"},
		{"an American one", "date,rps\n\"Dec 8, 2025, 12:00:00 AM\",\"1,300.5\"\n\"Dec 8, 2025, 12:05:00 AM\",\"1,000\"\n\"Dec 8, 2025, 12:10:00 AM\",980.25\n"},
		{"dates as numbers", "sep=;\ntime_s;rps\n45999;1300,5\n45999,00347;1000\n45999,00694;980,25\n"},
		{"Grafana", "\"Time\",\"{backend=\"\"web\"\"}\"\n2025-12-08 00:00:00,1300.5\n2025-12-08 00:02:30,\n2025-12-08 00:05:00,1000\n2025-12-08 00:10:00,980.25\n"},
		{"a column of text", "Time,Requests,Remarks\n2025-12-08 00:00,1300.5,2nd deploy today\n2025-12-08 00:05,1000\n2025-12-08 00:10,980.25,ok\n"},
		{"text and an empty column first", "Host,Notes,Time,Requests\nlb-1,,2025-12-08 00:00,1300.5\nlb-1,,2025-12-08 00:05,1K\nlb-1,,2025-12-08 00:10,980.25\n"},
		{"CloudWatch", "Full label,RequestCount\nPeriod,300\n2025/12/08 00:00:00,390150\n2025/12/08 00:05:00,300000\n2025/12/08 00:10:00,294075\n"},
		{"gaps of other programs", "time_s,rps,queued\n1765152000,1300.5,0\n1765152100,NaN,0\n1765152200,#N/A,0\n1765152250,7,\n" +
			"1765152300,1000,0\n1765152400,NA,0\n1765152500,-,0\n1765152600,980.25,0\n"},
		{"the newest first", "time_s,rps\n1765152600,980.25\n1765152300,1000\n1765152000,1300.5\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			trace, err := ReadTrace(strings.NewReader(test.text))
			if err != nil {
				t.Fatal(err)
			}
			want := []Row{{0, Load{Requests: 1300.5}}, {5 * time.Minute, Load{Requests: 1000}}, {10 * time.Minute, Load{Requests: 980.25}}}
			if !slices.Equal(trace.Rows, want) || !trace.Start.Equal(time.Unix(1765152000, 0)) {
				t.Errorf("from %s: %v", trace.Start, trace.Rows)
			}
		})
	}
}

// What has two meanings is refused, with the line, the value and the cause.
func TestReadAmbiguous(t *testing.T) {
	for _, test := range []struct{ name, text, want string }{
		{"day or month", "time,rps\n01/02/2026 00:00,1\n01/02/2026 00:05,1\n", `line 2: time: "01/02/2026 00:00" may be 1 February or 2 January`},
		{"thousands or decimals", "time_s;rps\n0;1.234\n5;1.235\n", `"1.235" is ambiguous (thousands or three decimals)`},
		{"two marks", "time_s;rps\n0;1.5\n5;1,5\n", `line 3: rps: "1,5" uses a different decimal separator than "1.5" in line 2`},
		{"two columns", "time_s,rps,rps\n0,1,2\n5,1,2\n", "line 1: the columns 2 and 3 may both be rps"},
		{"several series", "Time,web,api\n2025-12-08 00:00:00,1,2\n2025-12-08 00:05:00,1,2\n", "expected time_s and rps"},
		{"a second series with a unit", "Time,web,p95,note\n2025-12-08 00:00:00,1,2 ms,a\n2025-12-08 00:05:00,1,2 ms,b\n", "expected time_s and rps"},
		{"a sum", "time_s,rps\n0,1\n5,2\nTotal,3\n", `line 4: time_s: "Total" is not a number`},
		{"a comma too many", "time_s,rps\n0,1,5\n5,1,5\n", "line 2: wrong number of fields: 3, where the header has 2"},
		{"a workbook", "PK\x03\x04\x14\x00", "save it as CSV"},
		{"no value", "time_s,rps\n0,\n5,\n", "0 of the 2 rows have a value in the column rps"},
	} {
		if trace, err := ReadTrace(strings.NewReader(test.text)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, %v, want %q", test.name, trace, err, test.want)
		}
	}
}

func TestSteps(t *testing.T) {
	trace, err := ReadTrace(strings.NewReader("rps,time_s,note,queued,in_flight\n10,100,a,1,2\n20,110,b,1,4\n0,120,c,0,0\n"))
	if err != nil {
		t.Fatal(err)
	}
	if want := model.Start.Add(100 * time.Second); !trace.Start.Equal(want) {
		t.Errorf("a start of %v, want %v", trace.Start, want)
	}
	for how, want := range map[Interpolation][]Load{Linear: {{20, 6}, {30, 8}, {40, 10}, {20, 5}}, Hold: {{20, 6}, {20, 6}, {40, 10}, {40, 10}}} {
		got := trace.Steps(how, 2)
		if len(got) != len(want) {
			t.Fatalf("%s: %v, want %v", how, got, want)
		}
		for i := range want {
			if math.Abs(got[i].Requests-want[i].Requests) > 1e-9 || math.Abs(got[i].Concurrency-want[i].Concurrency) > 1e-9 {
				t.Errorf("%s: %v, want %v", how, got, want)
			}
		}
	}
}

// Samples that were recorded have the time of the day.
func TestUnixTimes(t *testing.T) {
	trace, err := ReadTrace(strings.NewReader("time_s,rps\n1767607200.5,10\n1767607205.5,20\n"))
	if err != nil {
		t.Fatal(err)
	}
	if want := time.Date(2026, 1, 5, 10, 0, 0, 5e8, time.UTC); !trace.Start.Equal(want) || trace.Rows[1].Time != 5*time.Second {
		t.Errorf("%v, want %v; %+v", trace.Start, want, trace.Rows)
	}
}

func requests(rates ...float64) []Load {
	load := make([]Load, len(rates))
	for i, r := range rates {
		load[i].Requests = r
	}
	return load
}

// sizes is a scaler that wants what it says, one after the other, the last for ever.
type sizes []int

func (s sizes) Next(p Pool) int { return s[min(p.Step, len(s)-1)] }

func TestModel(t *testing.T) {
	m := model
	m.Boot = 10 * time.Second
	load := requests(300, 300, 300, 300, 300, 300)
	m.Target = 1 // it starts with three
	got := m.Run("x", sizes{5, 5, 5, 2, 2, 2}, load, nil)
	// Three serve in steps 0 and 1, five in 2 and 3, of which two then go: over capacity in 4 and 5.
	hours := float64(3+5+5+5+2+2) * 5 / 3600
	if math.Abs(got.DropletHours-hours) > 1e-9 || math.Abs(got.OverCapacityPercent-100.0/3) > 1e-9 || got.MaxDroplets != 5 ||
		math.Abs(got.UnservedPercent-100*200.0/1800) > 1e-9 || math.Abs(got.CostUSD-hours*0.01) > 1e-9 {
		t.Errorf("%+v, want %v droplet-hours", got, hours)
	}
}

// A boot that is cancelled costs no droplet that serves.
func TestNewestGoFirst(t *testing.T) {
	var serving []int
	model.Run("x", sizes{9, 5, 5}, requests(300, 300, 300), func(s Step) { serving = append(serving, s.Serving) })
	if serving[2] != 5 {
		t.Errorf("%v", serving)
	}
}
