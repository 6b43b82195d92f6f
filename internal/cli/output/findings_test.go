package output

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/ui/view"
)

func TestFindingsWithOneCause(t *testing.T) {
	down := view.Finding{Tone: view.Bad, About: "pools/web", Message: "down; it crashes", Fix: "roll back", Log: []string{"KeyError"},
		Related: []view.Finding{
			{About: "pools/web", Message: "it crashes", Fix: "roll back"},
			{About: "pools/jobs", Message: "it waits", Fix: "resume"},
		}}
	for style, want := range map[Style]string{
		{Terminal: true}: "✗ web: down; it crashes\n  | KeyError\n  roll back\n  also: jobs: it waits\n    resume\n",
		{}:               "warning: web: down; it crashes\n  roll back\nwarning: web: it crashes\n  roll back\nwarning: jobs: it waits\n  resume\n",
	} {
		if diff := cmp.Diff(want, style.Findings(time.Time{}, []view.Finding{down})); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", style, diff)
		}
	}
}

func TestOnlyBriefFindingsAreCut(t *testing.T) {
	down := []view.Finding{{Message: "down", Related: slices.Repeat([]view.Finding{{Message: "it crashes"}}, 20)}}
	for isBrief, want := range map[bool]int{true: briefRelated, false: 20} {
		if got := strings.Count(Style{Terminal: true, Brief: isBrief}.Findings(time.Time{}, down), "it crashes"); got != want {
			t.Errorf("brief %t: got %d related findings, want %d", isBrief, got, want)
		}
	}
}
