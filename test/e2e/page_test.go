package e2e

import (
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// TestPageScales: who follows the link of `doproxy page` scales a pool there, as a browser without scripts would, and once for two clicks.
func TestPageScales(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Jar: jar}
	// ask sends a form, or asks for a page if there is none. It returns what shows in the end, and where.
	ask := func(address string, form url.Values) (text, at string) {
		t.Helper()
		method := http.MethodPost
		if form == nil {
			method = http.MethodGet
		}
		request, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(form.Encode()))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		answer, err := browser.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v: %s", answer.Request.URL, answer.Status, err, body)
		}
		return string(body), answer.Request.URL.String()
	}
	link, err := url.Parse(strings.TrimSpace(c.ok(0, "page")))
	if err != nil {
		t.Fatal(err)
	}
	_, folder := ask("http://"+link.Host+"/login", url.Values{"code": {link.Query().Get("code")}})
	plan, address := ask(folder+"change/scale?name=pools/web&size=3", nil)
	request := regexp.MustCompile(`name="request" value="([^"]+)"`).FindStringSubmatch(plan)
	if request == nil || !strings.Contains(plan, "Would create web-1 and web-2.") {
		t.Fatalf("the page shows\n%s", plan)
	}
	for range 2 {
		if _, at := ask(address, url.Values{"request": {html.UnescapeString(request[1])}}); at != folder+"pools/web" {
			t.Errorf("the change leads to %s", at)
		}
	}
	// Events are written a moment later, and in their order: with that of another change, those of both clicks are there.
	c.ok(0, "scale", "web=4", "--no-wait")
	eventually(t, "there is one event of the clicks", func() error {
		if events := c.ok(0, "events", "--type", "pool.scaled"); !strings.Contains(events, "3 → 4") || strings.Count(events, "→ 3") != 1 {
			return fmt.Errorf("the events are %s", events)
		}
		return nil
	})
}
