package fleet

import "time"

// startingWorld is a site after the actions of its setup, and the actions that are enumerated from there.
type startingWorld struct {
	options siteOptions
	setup   string
	actions string
}

const (
	plainActions = "deploy deploy-failing deploy-web-crash deploy-jobs-crash deploy-bad-migration secret rollback restart pause-or-resume " +
		"redeploy database queue flap age-broken wait"
	sizeActions   = "web=0 web=1 web=3 jobs=0 jobs=2"
	canaryActions = "deploy deploy-failing deploy-web-crash secret rollback pause-or-resume redeploy promote break database web=0 web=3 jobs=2 settle"
	fixActions    = "deploy deploy-slow deploy-half-failing deploy-jobs-crash rollback web=3 settle"
	resizeActions = "deploy rollback redeploy web=1 web=2 web=5 web=8 wait"
	zeroActions   = "deploy deploy-failing deploy-web-crash deploy-jobs-crash deploy-bad-migration secret rollback settle"

	// longDrain outlasts the next three actions.
	longDrain = 30 * time.Second
	// slowBoot outlasts maxExposure, and ends before the boot deadline.
	slowBoot = 20 * time.Second
)

//nolint:dupword // a sequence may repeat an action
var startingWorlds = map[string]startingWorld{
	"plain":     {actions: plainActions + " " + sizeActions},
	"deploying": {setup: "deploy", actions: plainActions + " " + sizeActions},
	"racing":    {setup: "deploy-failing deploy", actions: "redeploy deploy rollback pause-or-resume web=1 web=3 jobs=2 wait"},
	"aging":     {setup: "age", actions: "deploy deploy-failing rollback restart database web=0 web=1 web=3 wait"},
	"draining": {
		options: siteOptions{drainTime: longDrain}, setup: "deploy wait wait",
		actions: "deploy deploy-failing deploy-web-crash secret rollback pause-or-resume web=0 web=3 jobs=2 wait",
	},

	"slow": {
		options: siteOptions{extraBootTime: slowBoot}, setup: "web=4 wait-for-boot",
		actions: "deploy deploy-failing deploy-half-failing web=2 web=8",
	},
	"slow-good":    {options: siteOptions{extraBootTime: slowBoot}, setup: "web=4 wait-for-boot deploy wait wait", actions: resizeActions},
	"slow-failing": {options: siteOptions{extraBootTime: slowBoot}, setup: "deploy-failing wait wait", actions: resizeActions},

	"canary": {options: siteOptions{hasCanary: true}, actions: canaryActions + " deploy-slow deploy-unguarded"},
	"quiet":  {options: siteOptions{hasCanary: true, hasNoWorker: true, isQuiet: true}, setup: "deploy", actions: canaryActions},
	"promoted": {
		options: siteOptions{hasCanary: true, drainTime: longDrain}, setup: "deploy promote wait wait",
		actions: "deploy deploy-failing rollback promote web=3 wait",
	},

	"broken":          {setup: "break", actions: fixActions},
	"broken-canary":   {options: siteOptions{hasCanary: true}, setup: "break", actions: fixActions},
	"broken-old-node": {options: siteOptions{hasCanary: true, timesFailures: true}, setup: "break", actions: fixActions},

	"no-web":     {setup: "web=0", actions: zeroActions + " web=3 jobs=2"},
	"no-jobs":    {setup: "jobs=0", actions: zeroActions + " web=0 jobs=2"},
	"never-jobs": {options: siteOptions{hasNoWorker: true}, actions: "deploy deploy-failing deploy-bad-migration rollback jobs=2"},
	"full": {
		options: siteOptions{accountLimit: 6},
		actions: "deploy deploy-failing rollback no-surge web=1 web=5 web=8 jobs=2 settle",
	},
}

// namedSequences are longer than the enumeration's, and most of them once did harm. want is the outcome, where the rules allow several.
//
//nolint:dupword // a sequence may repeat an action
var namedSequences = []struct{ name, steps, want string }{
	{"a canary passes", "canary deploy", "complete works:1"},
	{"a canary fails requests", "canary deploy-half-failing", "complete works:0"},
	{"a canary is slow", "canary deploy-slow", "complete works:0"},
	{"a canary does not start", "canary deploy-web-crash", "complete works:0"},
	{"a canary is inconclusive", "quiet settle", "inconclusive works:0 works:1"},
	{"an inconclusive canary is promoted", "quiet settle promote", "complete works:1"},
	{"an inconclusive canary begins to fail", "quiet settle break", ""},
	{"a paused canary begins to fail", "canary deploy pause-or-resume break", ""},
	{"a canary skips the guard", "canary deploy-unguarded", "complete fails-requests:1"},
	{"a fix has no response times to compare with", "broken-canary deploy", "complete works:1"},
	{"a fix is slower than the errors", "broken-old-node deploy", "complete works:1"},

	{"a canary begins while the release before last drains", "promoted deploy", "complete works:2"},
	{"a deploy fails while the release before last drains", "draining deploy-failing", "complete works:1"},

	{"a worker fails after its source completed", "plain queue deploy-jobs-crash settle queue", "complete crashes-in-jobs:1"},
	{"a worker fails after a later secret", "plain queue deploy-jobs-crash settle secret settle queue", "complete crashes-in-jobs:1+secret:2"},
	{"a release never passes a health check in web", "plain deploy-web-crash", "complete works:0"},
	{"workers wake after a failed migration", "no-jobs deploy-bad-migration jobs=2", ""},
	{"the first workers start after a failed migration", "never-jobs deploy-bad-migration jobs=2", ""},
	{"workers wake during a canary", "quiet jobs=2", ""},
	{"workers wake after an inconclusive canary", "quiet settle jobs=2", ""},

	{"a rollback follows broken replacements", "plain age-broken deploy settle rollback", "complete works:0"},
	{"a rollback has no room", "full deploy-half-failing settle web=5 web=8 rollback no-surge", "complete works:0"},
	{"a rollback follows two failing releases", "plain deploy-half-failing settle deploy-half-failing settle rollback", "complete works:0"},

	{"a pool grows just before its release is rejected", "slow-failing web=8", "complete works:0"},
	{"a pool shrinks while its new droplets boot", "slow deploy web=2", "complete works:1"},
	{"a pool shrinks while its new droplets are unproven", "slow-good web=2", "complete works:1"},

	{"a deploy supersedes one that flaps", "deploying flap deploy", ""},
	{"a pool with a canary is scaled to zero", "quiet web=0", ""},
	{"workers are scaled to zero during an outage", "plain queue deploy-jobs-crash settle queue jobs=0", ""},
	{"a deploy supersedes a fix", "broken deploy deploy", ""},
	{"a deploy supersedes the canary of a fix", "broken-canary deploy deploy", ""},
	{"a deploy follows a bad one in a pool that wakes", "no-web deploy-failing web=3 deploy", ""},
	{"a deploy begins during a rollback", "plain deploy-jobs-crash web=3 deploy", ""},
	{"a slow canary supersedes a promoted one", "canary deploy promote deploy-slow", ""},
	{"a canary keeps failing after an outage", "quiet database break database", ""},
	{"a pool grows while its migration is paused", "deploying deploy pause-or-resume web=3", ""},
	{"broken replacements follow droplets that flapped", "deploying flap flap age-broken", ""},
	{"a fix flaps", "plain deploy-failing deploy wait flap", ""},
	{"the queue fails after two bad releases", "plain deploy-failing deploy-web-crash queue", ""},
	{"a bad release follows an outage", "plain database deploy-failing wait", ""},
	{"the broken release is deployed again during its fix", "canary break deploy redeploy", ""},
	{"the database fails as the stable release is deployed again", "plain deploy-failing redeploy database", ""},
	{"workers wake after a paused canary is abandoned", "quiet pause-or-resume redeploy jobs=2", ""},
	{"a worker fails after its source restarted and slept", "plain queue deploy-jobs-crash settle queue restart web=0", ""},
	{"a rollback gets room after the account was full", "full deploy-half-failing settle web=5 web=8 rollback no-surge web=1 web=5", ""},
	{"a worker fails after three fixes that did not finish", "broken deploy deploy deploy deploy-jobs-crash", ""},
	{"a slow canary follows three fixes that did not finish", "broken-canary deploy deploy deploy deploy-slow", ""},
	{"a broken pool grows between its fixes", "broken deploy deploy web=3 deploy", ""},
	{"a deploy supersedes a restart that flaps", "plain restart flap deploy", ""},
	{"a rollback returns to a release that new workers have only just started", "deploying jobs=2 deploy rollback", ""},
	{"workers grow while the queue fails as their rollout ends", "deploying age-broken queue jobs=2", ""},
	{"a restart follows a bad release while workers grow", "deploying jobs=2 deploy-failing restart", ""},
	{"a release is paused after its worker started", "deploying pause-or-resume", "paused works:0"},
}

// pinnedSequences are continuations of namedSequences that once did harm. They are not continued again.
var pinnedSequences = map[string]string{
	"the only droplet cannot be replaced without surge":     "full deploy-half-failing settle web=5 web=8 rollback no-surge web=1",
	"a rejected release is retried while it drains":         "draining settle deploy-failing until-rejected redeploy",
	"a superseded release is retried while it drains":       "slow-failing redeploy redeploy", //nolint:dupword // The action is repeated.
	"a pool grows while rejected droplets drain":            "draining settle deploy-failing until-rejected web=5",
	"a deploy follows a scale-in of unjudged droplets":      "slow-failing web=1 deploy",
	"most droplets are the surge of unfinished rollouts":    "canary break deploy redeploy deploy-unguarded redeploy",
	"the older of two superseded releases works":            "canary break deploy redeploy deploy-failing deploy",
	"a stable release works again after an outage":          "plain database deploy-failing wait flap pause-or-resume",
	"a worker fails while the fix of its source is at zero": "plain database deploy-failing wait deploy-jobs-crash web=0",
	"a rollback removes workers as it begins":               "deploying jobs=2 flap deploy-failing",
	"a redeploy removes workers as it begins":               "racing web=3 jobs=2 redeploy",
	"a completed release follows an untried one":            "plain queue deploy-jobs-crash settle queue restart web=0 deploy redeploy",
	"a release is paused while the queue is down":           "deploying flap deploy queue pause-or-resume",
}
