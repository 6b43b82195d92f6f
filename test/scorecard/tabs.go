package scorecard

import (
	"math/rand/v2"
	"net/http"
	"net/http/cookiejar"
	"time"
)

const (
	// buildHeader names the release that has rendered a page, in its response and in the actions that the page sends.
	buildHeader = "X-Build"
	// tabPause is the mean time between two actions of one tab.
	tabPause = 40 * time.Second
)

// openTabs is a good release that gives 500 to an action from a page of another build, as Server Actions do in Next.js 14.
func openTabs() *Situation {
	return &Situation{Name: "open tabs of the old release", Kinds: onlyDeploy, Rates: []float64{0, 1}, Tabs: 40}
}

// brokenAction is a bad release whose errors look like those of stale tabs.
func brokenAction() *Situation {
	s := openTabs()
	s.Name = "action of open tabs gives 500"
	s.New = with(Rule{Path: "/action", Status: 500})
	return s
}

// tab is a browser tab that stays open on one page, and reloads it after an action has failed.
type tab struct {
	clients *Clients
	client  http.Client
	build   string
}

// addTabs opens the run's tabs.
func (c *Clients) addTabs() {
	const firstStream = 100
	for i := range c.run.Tabs {
		jar, _ := cookiejar.New(nil) // it has no options that could be wrong
		t := &tab{clients: c, client: http.Client{Transport: c.entries[i%len(c.entries)], Jar: jar}}
		random := rand.New(rand.NewPCG(c.run.Seed, uint64(firstStream+i)))
		c.running.Go(func() { t.use(random) })
	}
}

func (t *tab) use(random *rand.Rand) {
	t.send("/", "navigate")
	for sleep(t.clients.ctx, time.Duration(random.ExpFloat64()*float64(tabPause))) {
		if !t.send("/action", "cors") {
			t.send("/", "navigate")
		}
	}
}

// send reports whether a request succeeds. A navigation gives the tab the build that has responded.
func (t *tab) send(path, mode string) (hasSucceeded bool) {
	defer func() { t.clients.count(hasSucceeded) }()

	request, err := http.NewRequestWithContext(t.clients.ctx, http.MethodGet, "http://"+Host+path, http.NoBody)
	if err != nil {
		return false
	}
	request.Header.Set("Sec-Fetch-Mode", mode)
	request.Header.Set("Sec-Fetch-Site", "same-origin")
	if mode != "navigate" {
		request.Header.Set(buildHeader, t.build)
	}

	response, err := t.client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	if mode == "navigate" {
		t.build = response.Header.Get(buildHeader)
	}
	return response.StatusCode < http.StatusBadRequest
}
