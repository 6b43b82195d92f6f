package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

//test:tier core
func TestPageNamesFailingPathsWithoutTheirSecrets(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		pager := s.startPager(alertmanager)
		s.script("shop", "v1", dosim.Behaviour{ErrorRate: 1})
		defer s.startPatientClients(time.Second/2, "/reset/s3cr3t?key=hunter")()

		page, _ := pager.after(2 * time.Minute)
		for name, got := range map[string]string{"the page": page, "status": s.expect(0, "status")} {
			if want := "most often at /reset/*"; !strings.Contains(got, want) {
				t.Errorf("%s is %q, want %q in it", name, got, want)
			}
			if strings.Contains(got, "s3cr3t") || strings.Contains(got, "hunter") {
				t.Errorf("%s is %q, want no secret in it", name, got)
			}
		}
	})
}
