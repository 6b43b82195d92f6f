package cli

import (
	"cmp"
	"strings"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The words that commands share with what view declares.
var (
	counted, countedTo, countedAs = view.Counted[int32], view.Counted[int64], view.CountedAs[int]
	short, ago, stamp             = view.Short, view.Since, view.Stamp
	money, monthly                = view.Money, view.Monthly
	listed, fewNames, hostnames   = view.List, view.Few, view.IDs
	joinFix, describeFirst        = view.WithFix, view.FirstCondition
	grantText                     = view.Grant
)

// dash stands for a value that is not known yet.
func dash(s string) string { return cmp.Or(s, "-") }

func noneOr(s string) string { return cmp.Or(s, "none") }

// poolID is the last part of "pools/{pool}".
func poolID(name string) string { return strings.TrimPrefix(name, "pools/") }

func nodeID(name string) string { return strings.TrimPrefix(name, "nodes/") }

func phaseWord(p doproxyv1.Phase) string { return view.Word(p) }
