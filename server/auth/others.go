package auth

import (
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// others knows the names that a caller must not see: those of pools that its role does not extend to, of their droplets and hosts.
type others struct {
	st *inventory.State
	// isOwn has the names of all pools, the prefixes of their droplets, and their hosts; true for those of the caller's pools.
	isOwn map[string]bool
	said  string // what the caller has said, and may read again
}

func namesOfOthers(st *inventory.State, i *Identity) *others {
	o := &others{st: st, isOwn: map[string]bool{}}
	for p := range st.Pools.Values() {
		for _, name := range append([]string{p.Name, p.HostnamePrefix}, p.Backend.ClientHosts()...) {
			o.isOwn[name] = o.isOwn[name] || i.Covers(p.Name)
		}
	}
	return o
}

// have says whether a word is such a name.
func (o *others) have(word string) bool {
	word = strings.ToLower(word)
	if isOwn, isKnown := o.isOwn[word]; isKnown {
		return !isOwn
	}
	if d := o.st.Droplets.Get(word); d != nil {
		return !o.isOwn[d.Pool]
	}
	at := strings.LastIndexByte(word, '-') // a droplet that is gone, or to come
	if at < 0 || strings.Trim(word[at+1:], "0123456789") != "" {
		return false
	}
	isOwn, isKnown := o.isOwn[word[:at]]
	return isKnown && !isOwn
}

// words match what can be the name of a pool, a droplet or a host.
var words = regexp.MustCompile(`[A-Za-z0-9*](?:[A-Za-z0-9.-]*[A-Za-z0-9])?`)

// masked stands in place of a name in a text for people.
const masked = "(of another pool)"

// mask returns a text without names of others. A text with no space in it is a value for programs, such as a region: it goes as a
// whole, and only for a name that cannot be one of their words. isText says that it is for people all the same.
func (l *limiter) mask(text string, isText bool) string {
	if l.isInVerbatim {
		return text
	}
	isText = isText || strings.ContainsAny(text, " \n")
	isSame := true
	next := words.ReplaceAllStringFunc(text, func(word string) string {
		if !isText && !strings.ContainsAny(word, ".-") || !l.others.have(word) || strings.Contains(l.others.said, word) {
			return word
		}
		isSame = false
		return masked
	})
	if !isSame && !isText {
		return ""
	}
	return next
}
