package dropletcmd

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// selectDroplets resolves the arguments of a command by the print that this terminal
// saw last.
func selectDroplets(s *session.Session, args []string) (selection, error) {
	verb := s.Op
	s.Op += " " + output.QuoteArgs(args)
	shown, ok := s.LastListing()
	which, err := resolveArgs(args, shown, ok, s.Options.Now())
	if err == nil {
		return which, nil
	}
	err.Op = verb
	if ok && err.Exit != clierr.ExitStale && isListingStale(s, args, shown) {
		// The indexes may be wrong only because the print is old.
		err = clierr.New(clierr.ExitStale, errors.New("the inventory has changed since it was listed: run doproxy print again; nothing was changed"))
	}
	return selection{}, err
}

// isListingStale tells whether there is an index among the arguments and the inventory
// is known to have changed since the print that it is of.
func isListingStale(s *session.Session, args []string, shown session.Listing) bool {
	if !slices.ContainsFunc(args, func(arg string) bool { _, is := parseIndex(arg, shown); return is }) {
		return false
	}
	list, err := s.Droplets("")
	return err == nil && list.GetEtag() != shown.Etag
}

// listingTTL is how long a print counts as just seen.
const listingTTL = time.Hour

// maxIndex is more than print ever shows, and less than any id of
// DigitalOcean's: it tells an INDEX from an ID.
const maxIndex = 10_000

// selection is what the arguments of delete name.
type selection struct {
	names []string
	// etag is set when an index is among them.
	etag string
}

// resolveArgs resolves delete's arguments, all or none. ok tells whether a print was
// seen.
func resolveArgs(args []string, shown session.Listing, ok bool, now time.Time) (selection, *clierr.Failure) {
	var p selection
	hosts := map[string]bool{}
	for _, arg := range args {
		name := arg
		index, isIndex := parseIndex(arg, shown)
		switch {
		case arg == "":
			return selection{}, clierr.Usagef("the droplet argument is empty")
		case isIndex && (!ok || now.Sub(shown.Time) > listingTTL || shown.Time.After(now.Add(time.Minute))):
			return selection{}, clierr.New(clierr.ExitStale, fmt.Errorf("%s is an index, but this terminal has not listed droplets in the last hour", arg),
				"run `doproxy print` first")
		case isIndex && index >= len(shown.Names):
			return selection{}, clierr.New(clierr.ExitNotFound, fmt.Errorf("the last listing has no index %s: %s", arg, indexRange(len(shown.Names))),
				"run `doproxy print` to see the current indexes")
		case isIndex:
			name, p.etag = shown.Names[index], shown.Etag
		}
		host := name[strings.LastIndexByte(name, '/')+1:]
		if hosts[host] {
			return selection{}, clierr.Usagef("%s is specified twice", host)
		}
		hosts[host] = true
		p.names = append(p.names, name)
	}
	return p, nil
}

func indexRange(n int) string {
	switch n {
	case 0:
		return "it was empty"
	case 1:
		return "the only index is 0"
	}
	return fmt.Sprintf("valid indexes are 0 to %d", n-1)
}

// parseIndex reads an argument of digits that is too small to be an id.
func parseIndex(arg string, shown session.Listing) (int, bool) {
	n, err := strconv.ParseUint(arg, 10, 32) // which takes no sign
	return int(n), err == nil && len(arg) <= 6 && int(n) < max(len(shown.Names), maxIndex)
}
