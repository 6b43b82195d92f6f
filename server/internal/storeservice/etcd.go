package storeservice

import (
	"strconv"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func etcdToProto(s etcdhealth.Status) *pb.EtcdStatus {
	out := &pb.EtcdStatus{Alarms: s.Alarms, Quorum: s.HasQuorum(), FailureTolerance: int32(s.Tolerates())}
	for _, m := range s.Members {
		member := &pb.EtcdMember{
			DisplayName: m.Name, Endpoint: m.Endpoint, Version: m.Version, Leader: m.IsLeader, Voter: m.IsVoter,
			Health: string(m.State), Error: m.Error, SizeBytes: m.Size, SizeInUseBytes: m.SizeInUse, QuotaBytes: m.Quota,
		}
		if m.ID != 0 {
			member.Id = strconv.FormatUint(m.ID, 16)
		}
		out.Members = append(out.Members, member)
	}
	return out
}
