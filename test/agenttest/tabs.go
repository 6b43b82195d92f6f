package agenttest

import (
	"net/http"
	"strconv"
	"time"
)

// tabTime is how long after a deploy the template expects stale tabs, and how long its cookie lasts.
const tabTime = 15 * time.Minute

// firstAllowance is how many stale errors the template excuses before a page has been loaded.
const firstAllowance = 5

// tabs has the template's variables for one pool. It is guarded by HAProxy.mu.
type tabs struct {
	deployed time.Time
	allowed  int
}

// recordDeploy notes that a pool is being deployed. A new deploy begins with firstAllowance. h.mu is held.
func (h *HAProxy) recordDeploy(pool string) {
	if t := h.tabs[pool]; t == nil || time.Since(t.deployed) >= tabTime {
		h.tabs[pool] = &tabs{allowed: firstAllowance}
	}
	h.tabs[pool].deployed = time.Now()
}

// followTab applies the template's rules for stale tabs to a response, which it takes to be private. h.mu is held.
func (h *HAProxy) followTab(s *server, r *http.Request, response *http.Response) {
	backend := h.findBackend(s.pool)
	if backend == nil || backend.AffinityCookie() == "" {
		return
	}
	if backend.IsDeploying() {
		h.recordDeploy(s.pool)
	}
	t := h.tabs[s.pool]
	mode := r.Header.Get("Sec-Fetch-Mode")
	if t == nil || mode == "" || time.Since(t.deployed) >= tabTime {
		return
	}

	served := http.Cookie{ //nolint:gosec // It models the header of the template, and reaches no browser.
		Name: backend.AffinityCookie() + "_page", Value: strconv.FormatInt(s.generation, 10), Path: "/", MaxAge: int(tabTime.Seconds()),
	}
	page, _ := r.Cookie(served.Name)
	isNavigation := mode == "navigate"
	isAction := !isNavigation && r.Header.Get("Sec-Fetch-Site") == "same-origin"
	isOfOtherPage := page == nil || page.Value != served.Value
	isStale := isAction && isOfOtherPage && response.StatusCode == http.StatusInternalServerError

	switch {
	case isNavigation && page != nil && response.StatusCode < http.StatusBadRequest:
		t.allowed += 2
	case isStale && t.allowed > 0:
		t.allowed--
		s.counts.StaleErrors++
	}
	if isNavigation || isStale {
		response.Header.Add("Set-Cookie", served.String())
	}
}
