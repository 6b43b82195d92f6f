package inventory

import (
	"testing"
)

func TestReceiversNeedAPath(t *testing.T) {
	for _, format := range []string{FormatNtfy, FormatAlertmanager, FormatSlack} {
		for path, isEmpty := range map[string]bool{"": true, "/": true, "/?auth=x": true, "/alerts": false} {
			w := Webhook{URL: "https://example.com" + path, Format: format, Incidents: "info"}
			if got := w.Violations(); (len(got) > 0) != (isEmpty && format != FormatSlack) {
				t.Errorf("%s at %s: %v", format, w.URL, got)
			}
		}
	}
}
