package scorecard

import "slices"

// Mistake is a wrong outcome of a run.
type Mistake string

// The kinds of mistake.
const (
	// Undone is a good change that is not fully in service at the end, or whose command exits with an error.
	Undone Mistake = "undone"
	// Kept is a bad change after which the old side is out of service. A first release has no old side, and is kept if its command succeeds.
	Kept Mistake = "kept"
	// FalsePage is a page about a good change, in a run in which at most 1% of the requests failed.
	FalsePage Mistake = "false page"
	// MissedPage is a site that is still failing at the end, and has not paged.
	MissedPage Mistake = "missed page"
)

// Mistakes returns what is wrong with the result of a run.
func (r Run) Mistakes(result Result) (all []Mistake) {
	if r.IsBad && r.isKept(result) {
		all = append(all, Kept)
	}
	if !r.IsBad && r.isUndone(result) {
		all = append(all, Undone)
	}

	isWell := !r.IsBad && result.Overall.Failed*100 <= result.Overall.Requests
	if isWell && !r.HasQueueOutage && result.Pages > 0 {
		all = append(all, FalsePage)
	}
	needsPage := result.IsFailing || r.HasQueueOutage
	if needsPage && result.Pages == 0 {
		all = append(all, MissedPage)
	}
	return all
}

func (r Run) isKept(result Result) bool {
	switch r.Kind {
	case NoChange:
		return false
	case FirstRelease:
		return result.Exit == 0
	}
	return !result.HasOld
}

func (r Run) isUndone(result Result) bool {
	if r.Kind == NoChange {
		return false
	}
	isInService := result.HasNew && !result.HasOld
	return result.Exit != 0 || !isInService
}

// KnownMistake allows a mistake in some runs. They may also have the right outcome.
type KnownMistake struct {
	Mistake Mistake
	// Situations, Kinds and Rates select the runs. An empty list selects all.
	Situations []string
	Kinds      []Kind
	Rates      []float64
	// Max is how many runs of one seed may have the mistake, in the mean over the seeds.
	Max    int
	Reason string
}

func selects[T comparable](list []T, value T) bool {
	return len(list) == 0 || slices.Contains(list, value)
}

// Excuse returns the entry of KnownMistakes that allows a mistake in the run, or nil.
func (r Run) Excuse(m Mistake) *KnownMistake {
	for i := range KnownMistakes {
		known := &KnownMistakes[i]
		isSelected := selects(known.Situations, r.Name) && selects(known.Kinds, r.Kind) && selects(known.Rates, r.Rate)
		if known.Mistake == m && isSelected {
			return known
		}
	}
	return nil
}
