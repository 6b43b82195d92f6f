package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// EtcdColumns are those of etcd's members.
var EtcdColumns = []Column[*pb.EtcdMember]{
	text("Member", (*pb.EtcdMember).GetDisplayName),
	text("Endpoint", (*pb.EtcdMember).GetEndpoint),
	text("Role", etcdRole),
	{Head: "Health", Cell: etcdHealth},
	byteColumn("Size", (*pb.EtcdMember).GetSizeBytes),
	byteColumn("In use", (*pb.EtcdMember).GetSizeInUseBytes).spare(),
	byteColumn("Quota", (*pb.EtcdMember).GetQuotaBytes),
	text("Version", (*pb.EtcdMember).GetVersion).spare(),
	text("ID", (*pb.EtcdMember).GetId).spare(),
}

func byteColumn(head string, get func(*pb.EtcdMember) int64) Column[*pb.EtcdMember] {
	return text(head, func(m *pb.EtcdMember) string { return etcdBytes(get(m)) }).right()
}

func etcdBytes(n int64) string {
	switch {
	case n == 0:
		return "unknown"
	case n < 0:
		return "none"
	}
	return humanize.IBytes(uint64(n))
}

// EtcdMemberLine formats a member for a pipe.
func EtcdMemberLine(m *pb.EtcdMember) string {
	return line("etcd member: "+dash(m.GetDisplayName()), "role", dash(etcdRole(m)), "health", m.GetHealth(),
		"endpoint", dash(m.GetEndpoint()), "size", etcdBytes(m.GetSizeBytes()), "in use", etcdBytes(m.GetSizeInUseBytes()),
		"quota", etcdBytes(m.GetQuotaBytes()), "version", dash(m.GetVersion()), "id", dash(m.GetId()))
}

func etcdRole(m *pb.EtcdMember) string {
	switch {
	case m.GetLeader():
		return "leader"
	case m.GetVoter():
		return "voter"
	case m.GetDisplayName() != "":
		return "learner"
	}
	return ""
}

func etcdHealth(m *pb.EtcdMember) Cell {
	c := Cell{Text: strings.ReplaceAll(m.GetHealth(), "_", " "), Tone: Warn}
	switch etcdhealth.State(m.GetHealth()) {
	case etcdhealth.Healthy:
		c.Tone = Good
	case etcdhealth.NoLeader, etcdhealth.Unreachable:
		c.Tone = Bad
	}
	return c
}

// EtcdNotes returns the errors of etcd's members, its alarms and its failure tolerance.
func EtcdNotes(s *pb.EtcdStatus) (notes []Cell) {
	for _, m := range s.GetMembers() {
		if m.GetError() != "" {
			notes = append(notes, Cell{Tone: Warn, Text: cmp.Or(m.GetDisplayName(), m.GetEndpoint()) + ": " + m.GetError()})
		}
	}
	for _, alarm := range s.GetAlarms() {
		notes = append(notes, Cell{Tone: Bad,
			Text: "etcd has the alarm " + alarm + ": see `doproxy help docs/troubleshooting.md#the-store-is-read-only`"})
	}

	switch {
	case !s.GetQuorum():
		return append(notes, Cell{Tone: Bad, Text: "no etcd member reports a leader: see `doproxy help docs/troubleshooting.md#the-store`"})
	case s.GetFailureTolerance() == 0:
		return append(notes, Cell{Tone: Warn, Text: "etcd has a quorum, but one more failure may stop the store"})
	}
	return append(notes, Cell{Text: fmt.Sprintf("etcd tolerates losing %s.", Counted(s.GetFailureTolerance(), "member"))})
}
