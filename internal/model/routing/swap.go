package routing

import (
	"maps"
	"slices"
)

// SwapOf returns the sorted names of the pools that exchange requests with a pool, directly or in a longer cycle, including that pool.
// It is nil if there are none. sources returns the other pools from which a pool takes requests.
func SwapOf(pool string, sources func(pool string) []string) []string {
	reached := allSources(pool, sources)
	if !reached[pool] {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reached)), func(other string) bool { return !allSources(other, sources)[pool] })
}

// allSources returns a pool's sources, their sources, and so on.
func allSources(pool string, sources func(pool string) []string) map[string]bool {
	reached := map[string]bool{}
	for queue := []string{pool}; len(queue) > 0; queue = queue[1:] {
		for _, source := range sources(queue[0]) {
			if !reached[source] {
				reached[source] = true
				queue = append(queue, source)
			}
		}
	}
	return reached
}
