package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/doproxy/doproxy/inventory"
)

// Formats are the versions of the stored data that a binary can read, and may write.
type Formats struct {
	Schema  int `json:"schema"`
	RaftLog int `json:"raft_log"`
	// Features is the binary's level, inventory.KnownFeatures. The first builds report none.
	Features int `json:"features"`
	// Defaults is how many of changedDefaults the binary has.
	Defaults int `json:"defaults"`
}

var (
	errEarlierInstalled = errors.New("it has a build of doproxy from before aa59ee90, which this version cannot run beside: " +
		inventory.EarlierBuildFix)
	errEarlierRelease = errors.New("the release is a build from before aa59ee90, which cannot run beside later versions: " +
		"pass aa59ee90 or a newer release, and see `doproxy help docs/upgrading.md#earlier-builds`")
)

// CurrentFormats returns those of this binary. TestRaftLogFormat fails when RaftLog must be raised.
func CurrentFormats() Formats {
	return Formats{Schema: inventory.Schema, RaftLog: 1, Features: inventory.KnownFeatures(), Defaults: len(changedDefaults)}
}

func (f Formats) canRead(written Formats, usesRaft bool) bool {
	return f.Schema >= written.Schema && (!usesRaft || f.RaftLog >= written.RaftLog)
}

// compare is negative if f is of an older version than other, positive if it is of a newer one, and zero if the formats do not tell.
func (f Formats) compare(other Formats) int {
	return cmp.Or(cmp.Compare(f.Features, other.Features), cmp.Compare(f.Defaults, other.Defaults))
}

// checkLevels rejects an upgrade from or to a build below inventory.MinLevel.
func checkLevels(installed, release Formats) error {
	switch {
	case release.Features < inventory.MinLevel:
		return errEarlierRelease
	case installed.Features < inventory.MinLevel:
		return errEarlierInstalled
	}
	return nil
}

// formatsOf returns zero formats for a build that lacks the command.
func formatsOf(ctx context.Context, binary string) (f Formats, err error) {
	out, err := run(ctx, binary, "node", "install", "formats")
	if isUsageError(err) {
		return f, nil
	}
	if err != nil {
		return f, fmt.Errorf("%s does not run: %w", binary, err)
	}
	err = json.Unmarshal([]byte(out), &f)
	return f, err
}
