package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// shopWithJob is shop with a scheduled job, and without its secret, which stays as it is stored.
func shopWithJob(keys string) string {
	return strings.Replace(shop(keys), "secrets: {DB: original}", "jobs: [{name: report, cron: '0 0 1 1 *', command: [report]}]", 1)
}

func TestNoFixRollsBackOnlyJobs(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.expect(0, "apply -f "+s.file("pools:\n"+shopWithJob("min: 2")))
		time.Sleep(untilFinal)

		p := s.startPager(pagerDuty)
		s.script("shop", "v1", failsHalf)
		page, _ := s.awaitPage(p)
		s.wantMatch("page", page, "A rollback would change only the scheduled jobs")
		s.wantNone(page+s.firstCard(), "doproxy rollback", "Roll back")

		s.script("shop", "v1", dosim.Behaviour{Status: 500})
		time.Sleep(10 * time.Minute)
		s.wantNone(strings.Join(s.problems("status"), ""), "doproxy rollback")
	})
}

func TestFailingRollbackOfJobsRecommendsNoOther(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startVisitors(5)()
		s.expect(0, "apply -f "+s.file("pools:\n"+shopWithJob("min: 2")))
		time.Sleep(untilFinal)
		s.script("shop", "v1", failsAll)
		time.Sleep(time.Minute)

		output := s.expect(4, "rollback shop", "would change only the scheduled jobs")
		s.wantNone(output+strings.Join(s.problems("status"), ""), "`doproxy rollback")
	})
}

func TestPageAfterTheRolloutSaysThatOnlyOldDropletsFailed(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.startVisitors(2)()
		p := s.startPager(pagerDuty)
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v2")
		time.Sleep(8 * time.Second) // so that the errors have not lasted long enough to page when the rollout completes
		s.script("shop", "v1", failsHalf)
		s.expect(0, "rollout status shop --follow")

		page, _ := s.awaitPage(p)
		s.wantMatch("page", page, `Only the old droplets failed, and they have left.*Fix: keep the release`)
		s.wantNone(page, "did no better", "doproxy rollback")

		time.Sleep(time.Minute)
		s.script("shop", "v2", failsHalf)
		time.Sleep(20 * time.Second)
		s.wantMatch("status once the new release fails", s.problems("status")[0], "did no better")
	})
}
