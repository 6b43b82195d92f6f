package scorecard

import "slices"

var (
	quiet = []float64{0, 0.1}
	// belowCanary are the rates at which a canary cannot collect its requests.
	belowCanary = []float64{0, 0.1, 1}

	// existingErrors are the good changes to sites that had as many errors before.
	existingErrors = []string{
		"one path always gives 500", "old side fails too", "scanner whose every fourth request gets 500", "intentional 503 to a poller",
		"open page with a broken widget",
	}
	// brokenHomePages are the bad releases that fail the default check from their start.
	brokenHomePages = slices.Concat(clientErrors, brokenRedirects, []string{
		"all 500", "all hang", "all 500, a crawler gets 404", "all 500, a monitor gets 200",
	})
	// unusedHomePages are the good changes after which the probed page fails, and no client requests it.
	unusedHomePages = []string{"home page is removed", "unused home page always gives 500", "unused home page begins to give 500"}
	// clientErrors are the bad releases that respond with 4xx.
	clientErrors = []string{"all 404", "all 400 for the host name"}
	// brokenAPIs are the bad changes after which the home page still responds.
	brokenAPIs = []string{
		"API hangs", "API hangs, clients leave after 5 s", "API gives 500, five requests in six", "API gives 500, home page is 404",
		"timeout below the API's response time",
	}
	// brokenRedirects are the bad releases whose home page responds with a redirect.
	brokenRedirects = []string{"home page redirects to a page that fails", "redirect loop over two pages"}
	// partialErrors are the bad releases that fail at most half of their requests.
	partialErrors = []string{"half of the requests give 500", "40% give 500", "every third request gives 500", "15% give 500"}
)

// KnownMistakes are the rows that the judges get wrong. The first entry that allows a mistake counts it.
var KnownMistakes = slices.Concat(knownUndone, knownKept, knownPages)

var knownUndone = []KnownMistake{
	{
		Mistake: Undone, Situations: []string{"shift in steps"}, Rates: belowCanary,
		Max:    3,
		Reason: "A step below 100% needs as many requests as a canary. With fewer, the shift is rolled back.",
	},
	{
		Mistake: Undone, Kinds: []Kind{Canary},
		Situations: []string{
			"one thread, home page of 2 s, one droplet", "one thread, home page of 2 s, two droplets",
			"one thread, home page of 3 s, one droplet", "one thread, home page of 3 s, two droplets",
			"calls of 5 to 25 s, some cancelled", "long polls of 25 s", "long polls of 55 s", "release adds long polls",
		},
		Max:    8,
		Reason: "A few slow requests decide a canary's 95th percentile, so it fails or reaches no verdict.",
	},
	{
		Mistake: Undone, Kinds: []Kind{Canary}, Situations: []string{"closed for 40 s, then slow for 60 s", "three times slower for a minute"},
		Max:    2,
		Reason: "A canary's warm-up is 30 s, unless backend.slow_start extends it.",
	},
	{
		Mistake: Undone, Kinds: []Kind{Canary}, Situations: []string{"0.5% errors, independent"},
		Max:    1,
		Reason: "A canary that has more of the site's errors by chance can reach no verdict.",
	},
	{
		Mistake: Undone, Situations: existingErrors,
		Max:    28,
		Reason: "The site fails half of its requests as it did before, or its errors gather on the new side by chance.",
	},
	{
		Mistake: Undone, Situations: []string{"shared outage of 40 s"}, Kinds: []Kind{Backend, RouteMove},
		Max:    4,
		Reason: "Without an old side in service, a change cannot tell that an outage is shared.",
	},
	{
		Mistake: Undone, Situations: unusedHomePages,
		Max:    42,
		Reason: "The default check fails, and no client can outweigh it.",
	},
	{
		Mistake: Undone, Situations: []string{"worker moves to short polls"},
		Max:    1,
		Reason: "A worker that stops holding a connection looks like one that cannot connect.",
	},
	{
		Mistake: Undone,
		Situations: []string{
			"0.5% errors, bursts of 20, one droplet", "0.5% errors, outages of 2 s, one droplet", "0.5% errors, outages of 10 s, one droplet",
		},
		Max:    1,
		Reason: "Rarely, a long burst of errors on the only new droplet looks like a broken release.",
	},
}

var knownKept = []KnownMistake{
	{
		Mistake: Kept, Situations: []string{"eight times slower"}, Rates: belowCanary,
		Max:    3,
		Reason: "A canary that cannot get its requests is skipped, and the guard does not compare response times.",
	},
	{
		Mistake: Kept, Kinds: []Kind{FirstRelease}, Situations: slices.Concat(brokenAPIs, brokenRedirects, partialErrors),
		Max:    10,
		Reason: "A first release passes within seconds if its first probes and clients succeed.",
	},
	{
		Mistake: Kept, Situations: []string{"action of open tabs gives 500"}, Rates: []float64{1},
		Max:    1,
		Reason: "A tab's first error is excused, and too few tabs try again before the verdict.",
	},
	{
		Mistake: Kept, Situations: clientErrors, Kinds: []Kind{RouteMove, FirstRelease},
		Max:    16,
		Reason: "A 4xx response is no failure where no earlier release can be compared.",
	},
	{
		Mistake: Kept, Situations: partialErrors, Rates: quiet,
		Max:    17,
		Reason: "A few probes and clients cannot measure a share of errors.",
	},
	{
		Mistake: Kept, Situations: partialErrors, Kinds: []Kind{RouteMove},
		Max:    9,
		Reason: "One good probe moves a route.",
	},
	{
		Mistake: Kept, Situations: brokenAPIs, Rates: quiet,
		Max:    24,
		Reason: "Probes request only the home page, and too few clients request what is broken.",
	},
	{
		Mistake: Kept, Situations: brokenAPIs, Kinds: []Kind{RouteMove, Backend},
		Max:    10,
		Reason: "Clients' failures undo neither a route move nor a backend change on one node.",
	},
	{
		Mistake: Kept, Situations: []string{"all 500 over an old side that fails 20%"}, Rates: []float64{0},
		Max:    1,
		Reason: "By chance, the old side can fail four of its five first probes, and then counts as failing too.",
	},
}

var knownPages = []KnownMistake{
	{
		Mistake: FalsePage, Situations: []string{"scanner whose every fourth request gets 500", "intentional 503 to a poller"},
		Max:    48,
		Reason: "A 5xx response counts as a failure even if its client expects it.",
	},
	{
		Mistake: FalsePage, Situations: []string{"0.5% errors, bursts of 5, one droplet"},
		Max:    1,
		Reason: "Rarely, several bursts of errors come close together.",
	},
	{
		Mistake: FalsePage, Situations: []string{"slow reports at three paths, some cancelled"},
		Max:    7,
		Reason: "Abandoned requests at three paths count as a hang, unless their paths have a timeout.",
	},
	{
		Mistake: MissedPage, Situations: append([]string{"redirect loop over two pages"}, clientErrors...),
		Max:    14,
		Reason: "Redirects and 4xx responses never page.",
	},
	{
		Mistake: MissedPage, Situations: []string{"all 404" + withCheck, "all 400 for the host name" + withCheck}, Kinds: []Kind{FirstRelease},
		Max:    6,
		Reason: "A first release that fails its check exits with code 4, and does not page.",
	},
	{
		Mistake: MissedPage, Situations: []string{"API hangs, clients leave after 5 s"}, Kinds: []Kind{Deploy, RouteMove},
		Max:    4,
		Reason: "A hang at one path only warns while the probe passes.",
	},
	{
		Mistake: MissedPage, Kinds: []Kind{NoChange}, Rates: quiet,
		Situations: []string{"pool hangs, clients request orders", "pool hangs, clients request events", "API hangs at three paths"},
		Max:        3,
		Reason:     "Abandoned requests count only once a hang is confirmed, so a quiet site can take up to four minutes to page.",
	},
}
