package scorecard

import "testing"

// sample has the rows that CI runs. Each is far from the judges' thresholds, so that the order of goroutines cannot change its outcome.
var sample = []struct {
	situation string
	kinds     []Kind
	rates     []float64
}{
	{Plain, []Kind{Shift, RouteMove, FirstRelease, Backend, StagedBackend}, []float64{0, 1}},
	{Plain, []Kind{Canary}, []float64{10}},
	{"home page is 404", onlyDeploy, []float64{0}},
	{"unused home page always gives 500", []Kind{Deploy, RouteMove, Backend}, []float64{0}},
	{"unused home page begins to give 500" + withCheck, onlyDeploy, []float64{10}},
	{"fix during an outage", []Kind{Deploy, RouteMove}, []float64{1}},
	{"shared outage of 40 s", onlyDeploy, []float64{10}},
	{"rate limiter, health exempt", onlyDeploy, []float64{0}},
	{"one thread, home page of 2 s, one droplet", onlyDeploy, []float64{0, 1, 10}},
	{"one thread, home page of 3 s, one droplet", []Kind{Deploy, Shift, RouteMove, Backend}, []float64{0}},
	{"one thread, home page of 3 s, two droplets", onlyDeploy, []float64{0.1, 10}},
	{"ready 15 s after its health check", onlyDeploy, []float64{0, 1, 10}},
	{"ready 15 s late, four droplets, surge of 1", onlyDeploy, []float64{1}},
	{"long polls of 25 s", onlyDeploy, []float64{1}},
	{"rollback by hand", onlyDeploy, []float64{1}},
	{"worker with short polls", []Kind{Worker}, []float64{0}},
	{"worker never connects", []Kind{Worker}, []float64{0}},
	{"all 500", replacements, []float64{0, 10}},
	{"all 500, a crawler gets 404", onlyDeploy, []float64{0, 1}},
	{"all 500, a monitor gets 200", onlyDeploy, []float64{0}},
	{"all 400 for the host name", onlyDeploy, []float64{1}},
	{"linked web pool gives 500", onlyDeploy, []float64{1}},
	{"20% give 500", onlyDeploy, []float64{5}},
	{"all hang", []Kind{Deploy, Shift}, []float64{0, 1}},
	{"API hangs, clients leave after 5 s", onlyDeploy, []float64{10}},
	{"API gives 500, home page is 404", onlyDeploy, []float64{10}},
	{"home page redirects to a page that fails", []Kind{Deploy, Shift, RouteMove}, []float64{0}},
	{"redirect loop over two pages", onlyDeploy, []float64{0}},
	{"crash at the start", onlyDeploy, []float64{1}},
	{"timeout below every response time", backends, []float64{0}},
	{"pool hangs, clients request orders", []Kind{NoChange}, []float64{1}},
}

//test:tier full (slow)
func TestSample(t *testing.T) {
	for _, row := range sample {
		for _, kind := range row.kinds {
			for _, rate := range row.rates {
				run := Run{Situation: Find(row.situation), Kind: kind, Rate: rate, Seed: 1}
				t.Run(run.String(), func(t *testing.T) { check(t, run) })
			}
		}
	}
}
