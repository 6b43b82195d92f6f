package scorecard

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const (
	// usualTime is how long a response takes unless a rule says otherwise.
	usualTime = 20 * time.Millisecond
	// forever is longer than any run.
	forever = 24 * time.Hour
)

// App describes an application. The zero value responds to every request with 200.
type App struct {
	// Rules decide the responses. The first one that matches a request applies.
	Rules []Rule
	// Threads is how many requests a droplet works on concurrently, including health checks. The others queue. As with gunicorn's sync
	// workers, the work is done even if the client has left. 0 is no limit.
	Threads int
	// Limit is how many requests each client address may send in 15 minutes before it gets 429. The path /health is exempt.
	Limit int
	// Flaws fail 0.5% of each droplet's requests, but no health checks.
	Flaws Flaws
	// LeaksAfter is the number of requests below /api after which the connection pool is empty. Every page then takes 5 s and gives 500.
	LeaksAfter int

	// Droplet scripts the container and its port.
	Droplet dosim.Behaviour
	// RecoversAfter resets Droplet so long after the container first crashed.
	RecoversAfter time.Duration
}

// hasSharedResources reports whether one request can make another fail.
func (a App) hasSharedResources() bool { return a.Threads > 0 || a.Limit > 0 }

// Rule is a response to some requests.
type Rule struct {
	// Path matches itself and the paths below it, but "/" matches only the home page. Empty matches all but /health.
	Path string
	// Host limits the rule to requests that reach the droplet with this Host header.
	Host string
	// From and Until limit the rule to a period after the application's start. An Until of 0 is no limit.
	From, Until time.Duration
	// Share limits the rule to a random share of the requests, and Every to each nth one on a droplet.
	Share float64
	Every int

	// Status defaults to 200, or to 302 with a Location.
	Status   int
	Location string
	// Takes is the response time. With UpTo, it is random between the two.
	Takes, UpTo time.Duration
	// Resets closes the connection without a response.
	Resets bool
}

func (r *Rule) covers(request *http.Request, age time.Duration) bool {
	hasEnded := r.Until > 0 && age >= r.Until
	isOtherHost := r.Host != "" && request.Host != r.Host
	if age < r.From || hasEnded || isOtherHost {
		return false
	}

	path := request.URL.Path
	if r.Path == "" {
		return path != "/health"
	}
	return path == r.Path || strings.HasPrefix(path, r.Path+"/")
}

// with returns an application that has only rules.
func with(rules ...Rule) App { return App{Rules: rules} }

// both is with for Situation.Both.
func both(rules ...Rule) *App { return &App{Rules: rules} }

// flawRatio is the share of requests that Flaws fail.
const flawRatio = 0.005

// Flaws say how a droplet's occasional errors cluster. Droplets fail independently of each other.
type Flaws struct {
	// Burst is how many consecutive requests fail together.
	Burst int
	// Outage is the mean length of a period in which all requests fail.
	Outage time.Duration
}

// start returns a function that decides whether a droplet's next request fails, given the application's age.
func (f Flaws) start(random *rand.Rand) (fails func(age time.Duration) bool) {
	switch {
	case f.Burst > 0:
		return startBursts(f.Burst, random)
	case f.Outage > 0:
		return startOutages(f.Outage, random)
	}
	return func(time.Duration) bool { return false }
}

func startBursts(length int, random *rand.Rand) func(time.Duration) bool {
	left := 0
	if random.Float64() < flawRatio {
		left = random.IntN(length)
	}
	return func(time.Duration) bool {
		if left <= 0 && random.Float64() < flawRatio/float64(length) {
			left = length
		}
		left--
		return left >= 0
	}
}

func startOutages(mean time.Duration, random *rand.Rand) func(time.Duration) bool {
	isFailing := random.Float64() < flawRatio
	period := func() time.Duration {
		if isFailing {
			return time.Duration(random.ExpFloat64() * float64(mean))
		}
		return time.Duration(random.ExpFloat64() * float64(mean) * (1 - flawRatio) / flawRatio)
	}

	until := period()
	return func(age time.Duration) bool {
		for ; age >= until; until += period() {
			isFailing = !isFailing
		}
		return isFailing
	}
}
