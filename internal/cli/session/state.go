package session

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Listing is what `print` showed, so that `delete INDEX` means what the user saw.
type Listing struct {
	Time time.Time `json:"time"`
	// Etag is the inventory's.
	Etag string `json:"etag"`
	// Names by index: "pools/{pool}/droplets/{hostname}".
	Names []string `json:"names"`
}

// maxStateEntries is how many prints, of different servers and terminals, are kept.
const maxStateEntries = 20

// stateFile is the state file: prints by server and terminal, and contexts by terminal.
type stateFile struct {
	Version  int                    `json:"version"`
	Prints   map[string]Listing     `json:"prints"`
	Contexts map[string]usedContext `json:"contexts,omitempty"`
}

// statePath is $XDG_STATE_HOME/doproxy/seen.json.
func (c *CLI) statePath() (string, error) {
	dir := c.Options.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(dir) { // the specification says to ignore a relative one
		home := c.Options.Getenv("HOME")
		if home == "" {
			return "", errors.New("neither XDG_STATE_HOME nor HOME is set")
		}
		dir = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(dir, "doproxy", "seen.json"), nil
}

// listingKey tells apart what one terminal showed from what another did: an index
// means what stands on the user's own screen.
func (s *Session) listingKey() string {
	_, terminal := controllingSession()
	return strings.Join(s.Via.Addresses(), ",") + " " + terminal
}

// terminalID tells a terminal from the one that had its number before; empty when there is none.
func terminalID() string {
	session, terminal := controllingSession()
	if terminal == "0" {
		return ""
	}
	return terminal + "/" + session
}

// controllingSession returns the session of this process (credentials(7)) and its terminal, as numbers.
func controllingSession() (session, terminal string) {
	stat, err := os.ReadFile("/proc/self/stat")
	if err != nil {
		return "0", "0"
	}
	// Fields are counted after the name in parentheses, which may hold spaces:
	// state, ppid, pgrp, session, tty_nr (proc_pid_stat(5)).
	_, rest, _ := strings.Cut(string(stat[bytes.LastIndexByte(stat, ')')+1:]), " ")
	fields := strings.Fields(rest)
	if len(fields) < 5 {
		return "0", "0"
	}
	return fields[3], fields[4]
}

// SaveListing keeps a print, privately.
func (s *Session) SaveListing(shown Listing) error {
	return s.updateState(func(f *stateFile) {
		if f.Prints == nil {
			f.Prints = map[string]Listing{}
		}
		f.Prints[s.listingKey()] = shown
		keepNewest(f.Prints, func(p Listing) time.Time { return p.Time })
	})
}

// keepNewest drops the oldest of what there is too much of.
func keepNewest[V any](all map[string]V, at func(V) time.Time) {
	for len(all) > maxStateEntries {
		oldest := ""
		for key, one := range all {
			if oldest == "" || at(one).Before(at(all[oldest])) {
				oldest = key
			}
		}
		delete(all, oldest)
	}
}

// updateState changes the state file, which its owner alone can read.
func (c *CLI) updateState(change func(*stateFile)) error {
	path, err := c.statePath()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := readState(path)
	if err != nil {
		f = stateFile{} // what cannot be read is worth no error: it is written anew
	}
	f.Version = 1
	change(&f)
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	return inventory.WriteFile(path, append(data, '\n'))
}

func readState(path string) (stateFile, error) {
	var f stateFile
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(data, &f); err != nil {
		return f, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// LastListing gives the print that this terminal saw last, or false.
func (s *Session) LastListing() (Listing, bool) {
	path, err := s.statePath()
	if err != nil {
		return Listing{}, false
	}
	f, err := readState(path)
	if err != nil {
		return Listing{}, false
	}
	shown, ok := f.Prints[s.listingKey()]
	return shown, ok
}
