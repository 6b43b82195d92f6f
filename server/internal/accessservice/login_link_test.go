package accessservice

import (
	"strconv"
	"testing"
	"time"

	"github.com/doproxy/doproxy/server/auth"
)

// TestPageLinkEnds: a link that nobody opens ends by itself, and many cannot fill the memory.
func TestPageLinkEnds(t *testing.T) {
	now, links := time.Unix(1e9, 0), &pageLinks{}
	add := func(code string) { links.add(pageLink{code, auth.Identity{Name: code}, now.Add(pageLinkLife)}) }
	add("a")
	if _, ok := links.redeem("a", now.Add(pageLinkLife)); ok {
		t.Error("a link is good when it has ended")
	}
	for i := range 2 * maxPageLinks {
		add(strconv.Itoa(i))
	}
	if len(links.open) != maxPageLinks {
		t.Errorf("%d links are kept", len(links.open))
	}
	if who, ok := links.redeem(strconv.Itoa(2*maxPageLinks-1), now); !ok || who.Name != "199" {
		t.Errorf("the newest link is of %q, %v", who.Name, ok)
	}
}
