package agenttest

import (
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/internal/ui/web"
)

// Browser reads the web UI, which it serves in memory as `doproxy ui` does.
type Browser struct {
	mux *http.ServeMux
}

// NewBrowser returns a browser whose pages come from an API.
func NewBrowser(conn grpc.ClientConnInterface) Browser {
	b := Browser{http.NewServeMux()}
	logIn := func(*http.Request, string) (grpc.ClientConnInterface, error) { return conn, nil }
	web.New(web.Options{LogIn: logIn, Logger: slog.New(slog.DiscardHandler)}).Register(b.mux)
	return b
}

// Get logs in, and returns the HTML of a page such as "/pools/web".
func (b Browser) Get(path string) (string, error) {
	cookie, err := http.ParseSetCookie(b.send(http.MethodPost, "/login", "").Header().Get("Set-Cookie"))
	if err != nil {
		return "", fmt.Errorf("logging in: %w", err)
	}
	response := b.send(http.MethodGet, cookie.Path+path, cookie.Name+"="+cookie.Value)
	if response.Code != http.StatusOK {
		return "", fmt.Errorf("%s has status %d: %s", path, response.Code, response.Body)
	}
	return response.Body.String(), nil
}

func (b Browser) send(method, path, cookie string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost"+path, nil) //nolint:noctx // it is served in memory
	r.RemoteAddr = "127.0.0.1:1"
	r.Header.Set("Cookie", cookie)
	response := httptest.NewRecorder()
	b.mux.ServeHTTP(response, r)
	return response
}

var (
	cardPattern = regexp.MustCompile(`(?s)<li data-key="[^"]*" class="tone.*?</li>`)
	tagPattern  = regexp.MustCompile(`<[^>]*>`)
)

// Cards returns the text of each problem and operation on a page.
func (b Browser) Cards(path string) (texts []string, err error) {
	page, err := b.Get(path)
	for _, card := range cardPattern.FindAllString(page, -1) {
		text := html.UnescapeString(tagPattern.ReplaceAllString(card, ""))
		texts = append(texts, strings.Join(strings.Fields(text), " "))
	}
	return texts, err
}
