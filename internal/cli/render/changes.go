package render

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// defaultMark ends a value of a FieldChange that describes a default.
const defaultMark = " (default)"

// ChangesText lists changed fields with their old and new values.
func ChangesText(st output.Style, changes []*doproxyv1.FieldChange) string {
	if st.Brief {
		changes = briefChanges(changes)
	}
	value := func(s string) string { return fieldValue(st, s, 2*st.Width) }
	return view.Each(changes, func(c *doproxyv1.FieldChange) string {
		key := output.Sanitize(view.Key(c.GetField()))
		return st.Wrap(fmt.Sprintf("  %s: %s %s %s", key, st.Red(value(c.GetBefore())), st.Arrow(), st.Green(value(c.GetAfter())))) + "\n"
	})
}

// briefChanges shortens the keys of a container and the values, and omits what follows from a new image.
func briefChanges(changes []*doproxyv1.FieldChange) (brief []*doproxyv1.FieldChange) {
	hasNewImage := slices.ContainsFunc(changes, func(c *doproxyv1.FieldChange) bool { return containerKey(c) == "image" })
	for _, c := range changes {
		key := containerKey(c)
		isFirstPort := key == "port" && strings.HasSuffix(c.GetBefore(), defaultMark)
		if hasNewImage && (key == "digest" || isFirstPort) {
			continue
		}
		if key == "" {
			key = c.GetField()
		}
		brief = append(brief, &doproxyv1.FieldChange{Field: key, Before: briefValue(c.GetBefore()), After: briefValue(c.GetAfter())})
	}
	return brief
}

// containerKey returns the key of a change below the container of a pool or a template, or "".
func containerKey(c *doproxyv1.FieldChange) string {
	if key, ok := strings.CutPrefix(strings.TrimPrefix(c.GetField(), "template."), "container."); ok {
		return key
	}
	return ""
}

// briefValue abbreviates hashes, and omits the explanation of a default that is not a plain value.
func briefValue(value string) string {
	if text, isDefault := strings.CutSuffix(value, defaultMark); isDefault && strings.Count(text, " ") > 1 {
		return strings.TrimSpace(defaultMark)
	}
	return view.ShortHashes(value)
}

// fieldValue formats a value on one line. A brief style cuts it to about most columns.
func fieldValue(st output.Style, s string, most int) string {
	switch lines := strings.Count(strings.TrimRight(s, "\n"), "\n") + 1; {
	case s == "":
		return "(none)"
	case lines > 1:
		return fmt.Sprintf("(%d lines, %d bytes)", lines, len(s))
	case st.Brief:
		return st.ClipTo(st.Fold(output.Sanitize(s)), max(20, most))
	}
	return output.Sanitize(s)
}
