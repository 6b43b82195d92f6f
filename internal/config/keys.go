package config

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// keyTable has a line for each row of the configuration reference, with tabs between the cells. `make generate` writes both.
//
//go:embed schema/keys.tsv
var keyTable string

// KeyRow is a row of the configuration reference. The Key of a pool's setting is relative to the pool.
type KeyRow struct {
	Key, Values, Default, Change, Meaning string
}

// KeyRows returns the rows of the configuration reference.
func KeyRows() (rows []KeyRow) {
	for line := range strings.Lines(keyTable) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		rows = append(rows, KeyRow{Key: cells[0], Values: cells[1], Default: cells[2], Change: cells[3], Meaning: cells[4]})
	}
	return rows
}

var listIndex = lazyregexp.New(`\[\d*\]`)

// FindKeyRows returns the rows of the keys and sections that have a name. The name may lack its leading sections and list indexes.
func FindKeyRows(name string) []KeyRow {
	dotted := func(key string) string {
		return "." + strings.TrimPrefix(listIndex.ReplaceAllString(key, ""), "pools.") + "."
	}
	name = dotted(name)
	return slices.DeleteFunc(KeyRows(), func(r KeyRow) bool { return !strings.Contains(dotted(r.Key), name) })
}
