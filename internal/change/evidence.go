package change

import (
	"slices"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// MergeEvidence adds the evidence of a step to that of earlier ones. It replaces what they had about the same pool.
func MergeEvidence(earlier, later []*pb.Evidence) []*pb.Evidence {
	for _, e := range later {
		earlier = append(slices.DeleteFunc(earlier, func(old *pb.Evidence) bool { return old.GetPool() == e.GetPool() }), e)
	}
	return earlier
}
