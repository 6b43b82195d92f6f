package view

import (
	"cmp"
	"strings"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// JobColumns describe a scheduled job.
var JobColumns = []Column[*pb.JobStatus]{
	id("Pool", (*pb.JobStatus).GetPool),
	text("Job", (*pb.JobStatus).GetName),
	{Head: "Last run", Cell: lastRunCell},
	exact("Next run", (*pb.JobStatus).GetNextTime),
	text("Schedule", scheduleText),
}

// IsOneOff reports whether a job is a one-off command.
func IsOneOff(j *pb.JobStatus) bool { return j.GetRequester() != "" }

// lastRunCell shows the state of a job's newest run. Skipped runs hide only a success.
func lastRunCell(j *pb.JobStatus) (c Cell) {
	for _, r := range j.GetRuns() {
		state := r.GetState()
		if state != "skipped" || c.Text == "" || c.Tone == Good {
			c = Cell{Text: state, Tone: cmp.Or(jobTones[state], Bad)}
		}
	}
	return c
}

func scheduleText(j *pb.JobStatus) string {
	schedule := strings.TrimSpace(j.GetCron() + " " + j.GetTimeZone())
	switch {
	case IsOneOff(j):
		return "one-off by " + j.GetRequester()
	case j.GetStopped():
		return schedule + " (stopped for maintenance)"
	}
	return schedule
}

var jobTones = map[string]Tone{"pending": Busy, "running": Busy, "skipped": Busy, "succeeded": Good}

// JobRunSummary describes a run, as in "failed on web-1 after 3s: it exited with code 1".
func JobRunSummary(r *pb.JobRun) string {
	summary := r.GetState()
	if r.GetDroplet() != "" {
		if summary += " on " + r.GetDroplet(); r.GetEndTime() != nil {
			summary += " after " + Since(r.GetEndTime().AsTime(), r.GetStartTime())
		}
	}
	return strings.TrimSuffix(summary+": "+r.GetMessage(), ": ")
}
