package render

import (
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// EtcdText formats etcd's members, alarms and failure tolerance. It is empty for a nil status.
func EtcdText(st output.Style, status *doproxyv1.EtcdStatus, isTable bool) string {
	if status == nil {
		return ""
	}
	status = output.Sanitized(status)
	text := view.Each(status.GetMembers(), view.EtcdMemberLine)
	if isTable {
		text = st.Table(time.Time{}, output.TableOf(status.GetMembers(), view.EtcdColumns), true)
	}

	return text + view.Each(view.EtcdNotes(status), func(note view.Cell) string {
		if note.Tone == view.Warn || note.Tone == view.Bad {
			return st.Note(note.Tone, note.Text)
		}
		return st.Text(note.Text)
	})
}
