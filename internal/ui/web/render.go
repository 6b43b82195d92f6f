package web

import (
	"bytes"
	"fmt"
	"html/template"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/hexid"
	messages "github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
)

// words are what the templates call. Nothing here returns template.HTML: all that comes from the cluster is escaped.
var words = template.FuncMap{
	"id": view.ID, "money": view.Money, "monthly": view.PoolMonthly, "prose": prose, "sentence": messages.Capitalize,
	"count":  view.Count[int32],
	"number": func(n int32) string { return view.Number(int64(n)) },
	"heldUp": view.HeldUp,
	"ago":    func(t time.Time) string { return view.Ago(time.Now(), t) },
	"stamp":  func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"clock":  clock,
	"path":   path,
	"names":  splitNames, "cellClass": cellClass, "lastRun": lastRun, "runSummary": view.JobRunSummary,
	"fields": strings.Fields,
	"list":   func(all ...any) []any { return all },
}

// path is where the page shows a resource such as "pools/web"; the cluster if it has no name.
func path(name string) string {
	switch {
	case name == "":
		return "./"
	case strings.HasPrefix(name, "nodes/"):
		return "balancers"
	}
	return name
}

// clock writes a moment for browsers without the script, which writes it in the browser's own zone.
func clock(t time.Time) string { return t.UTC().Format("15:04:05 UTC") }

// span is a part of a text, as code if it stood between backticks.
type span struct {
	Text string
	Code bool
	// IsWhole is set for a name or an address, which must stay on one line.
	IsWhole bool
}

// prose splits a text of doproxy's, such as "run `doproxy resume`".
func prose(text string) (spans []span) {
	for i, part := range strings.Split(text, "`") {
		if part != "" {
			spans = append(spans, span{Text: part, Code: i%2 == 1})
		}
	}
	return spans
}

// breakable matches a word with a digit and a character at which browsers may start a new line, such as "lb-1" or "http://10.0.0.1:80".
var breakable = regexp.MustCompile(`\S*(?:\d\S*[-–/]|[-–/]\S*\d)\S*`)

// splitNames splits a text around its names and addresses.
func splitNames(text string) (spans []span) {
	end := 0
	for _, at := range breakable.FindAllStringIndex(text, -1) {
		spans = append(spans, span{Text: text[end:at[0]]}, span{Text: text[at[0]:at[1]], IsWhole: true})
		end = at[1]
	}
	return append(spans, span{Text: text[end:]})
}

// cellClass returns the CSS classes of a table's cell.
func cellClass(head view.Head, c view.Cell) string {
	const short, long = 18, 48 // bytes of text
	var classes []string
	add := func(isDue bool, class string) {
		if isDue {
			classes = append(classes, class)
		}
	}
	add(head.Right, "right")
	add(head.Right || len(c.Text) <= short, "short")
	add(len(c.Text) > long, "long")
	add(c.Text == "" && c.Time.IsZero(), "empty")
	add(isServerErrors(head.Text, c.Text), "failed")
	add(head.Text == "State" || (head.Text == "Droplets" && c.Tone != ""), "state")
	add(head.Text == actionHead, "action")
	return strings.Join(classes, " ")
}

// isServerErrors reports whether a statistic of view.TrafficColumns shows failed requests.
func isServerErrors(head, text string) bool { return head == "5xx" && strings.Contains(text, "%") }

var templates = sync.OnceValue(func() map[string]*template.Template {
	all := map[string]*template.Template{}
	for _, name := range []string{"overview", "pools", "pool", "logs", "balancers", "events", "change", "login", "problem"} {
		all[name] = template.Must(template.New("frame.html").Funcs(words).ParseFS(embedded, "files/frame.html", "files/"+name+".html"))
	}
	return all
})

// render answers with a view. r, if not nil, may say what the browser has already.
func (p *Page) render(w http.ResponseWriter, r *http.Request, code int, name string, data any) {
	var b bytes.Buffer
	if err := templates()[name].Execute(&b, data); err != nil {
		p.Logger.Error("cannot render the web UI", "view", name, "error", err)
		http.Error(w, "cannot render the web UI: see the node's log", http.StatusInternalServerError)
		return
	}
	tag := fmt.Sprintf("%q", hexid.ShortSum(b.Bytes(), 12))
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("ETag", tag)
	if r != nil && code == http.StatusOK && r.Header.Get("If-None-Match") == tag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	w.WriteHeader(code)
	_, _ = w.Write(b.Bytes()) // the browser may have gone
}
