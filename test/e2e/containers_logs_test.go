package e2e

import (
	"fmt"
	"regexp"
	"strings"
)

// loggedLine is what the application logs for the request of logOnOneDroplet, with its password masked.
const loggedLine = "/before-the-deploy with ***"

// logOnOneDroplet makes a droplet of the pool web log a line, and returns that droplet's name.
func (s *containerSite) logOnOneDroplet() (droplet string) {
	s.t.Helper()
	if err := post(s.client, "https://"+site+"/before-the-deploy"); err != nil {
		s.t.Fatal(err)
	}

	line := regexp.MustCompile(`(web-\d+) ` + regexp.QuoteMeta(loggedLine))
	eventually(s.t, "the request is logged", func() error {
		out := s.must("logs", "web", "--app")
		match := line.FindStringSubmatch(out)
		if match == nil {
			return fmt.Errorf("got %q, want %s", out, line)
		}
		droplet = match[1]
		return nil
	})
	return droplet
}

// checkKeptLog reads the line of logOnOneDroplet after a deploy has stopped that droplet's container.
func (s *containerSite) checkKeptLog(kept string) {
	s.t.Helper()
	s.wantIn(s.must("logs", "web", "--app", "--droplet", kept), loggedLine)
	s.checkLogins(kept)

	screen := s.must("logs", "web", "--app", "-o", "table")
	if want := regexp.MustCompile(kept + ` \(release 3\)\S* ` + regexp.QuoteMeta(loggedLine)); !want.MatchString(screen) {
		s.t.Errorf("got %q, want %s", screen, want)
	}
	s.wantIn(screen, "(release 4)")
	if strings.Contains(screen, "battery") {
		s.t.Errorf("got %q, want no part of the password", screen)
	}
}

var releaseLogCommand = regexp.MustCompile("`doproxy (logs [^`]*--release [^`]*)`")

// readStoredLog runs the command that a failed deploy has printed, once only the serving droplets are left. It returns the log.
func (s *containerSite) readStoredLog(deployOutput string) string {
	s.t.Helper()
	command := releaseLogCommand.FindStringSubmatch(deployOutput)
	if command == nil {
		s.t.Fatalf("got %s\nwant a command that matches %s", deployOutput, releaseLogCommand)
	}

	const serving = 2
	eventually(s.t, "the failed droplets are deleted", func() error {
		var names []string
		for _, d := range s.cloud.Droplets() {
			if strings.HasPrefix(d.Name, "web-") {
				names = append(names, d.Name)
			}
		}
		if len(names) != serving {
			return fmt.Errorf("got the droplets %v, want %d", names, serving)
		}
		return nil
	})
	return s.must(strings.Fields(command[1])...)
}
