package view

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// granted is what may be done by who has it: a token or a certificate.
type granted interface {
	GetRole() pb.Role
	GetPools() []string
	GetExpireTime() *timestamppb.Timestamp
	GetCreateTime() *timestamppb.Timestamp
	GetCreator() string
}

// grantColumns are those of whatever somebody has proved with who they are.
func grantColumns[T granted](now time.Time, name string, get func(T) string) []Column[T] {
	return []Column[T]{
		text(name, get),
		text("Role", func(g T) string { return Word(g.GetRole()) + GrantSuffix(g) }),
		text("Pools", func(g T) string { return List(IDs(g.GetPools())) }),
		text("Expires", func(g T) string { return Expiry(now, g.GetExpireTime()) }),
		moment("Age", T.GetCreateTime).spare(),
		text("Created by", func(g T) string { return g.GetCreator() }).spare(),
	}
}

// TokenColumns are those of tokens.
func TokenColumns(now time.Time) []Column[*pb.Token] {
	return grantColumns(now, "Name", func(t *pb.Token) string { return ID(t.GetName()) })
}

// GrantSuffix follows the role of a token or identity whose permissions differ from that role's.
func GrantSuffix(credential any) (suffix string) {
	if c, ok := credential.(interface{ GetAllowApply() bool }); ok && c.GetAllowApply() {
		suffix = "+apply"
	}
	if t, ok := credential.(*pb.Token); ok && t.GetInvitation() {
		suffix += "(invited)"
	}
	return suffix
}

// ClientCertificateColumns are those of the certificates of clients.
func ClientCertificateColumns(now time.Time) []Column[*pb.Certificate] {
	return append(grantColumns(now, "Name", (*pb.Certificate).GetSubject),
		id("Serial", (*pb.Certificate).GetName).spare())
}

// AccessTable lists certificates with their serial numbers, and then tokens and invitations with their kind in that column.
func AccessTable(now time.Time, certificates []*pb.Certificate, tokens []*pb.Token) Table {
	const head = "Credential"
	serial := id(head, (*pb.Certificate).GetName)
	kind := text(head, func(t *pb.Token) string {
		if t.GetInvitation() {
			return "invitation"
		}
		return "token"
	})

	table := NewTable(certificates, (*pb.Certificate).GetName, append(grantColumns(now, "Name", (*pb.Certificate).GetSubject), serial))
	table.Rows = append(table.Rows, NewTable(tokens, (*pb.Token).GetName, append(TokenColumns(now), kind)).Rows...)
	return table
}

// JoinTokenColumns are those of tokens with which nodes may join.
func JoinTokenColumns(now time.Time) []Column[*pb.JoinToken] {
	return []Column[*pb.JoinToken]{
		id("ID", (*pb.JoinToken).GetName),
		text("Expires", func(t *pb.JoinToken) string { return Expiry(now, t.GetExpireTime()) }),
		id("Created on", (*pb.JoinToken).GetNode),
	}
}

// Expiry is when something ends by itself.
func Expiry(now time.Time, end *timestamppb.Timestamp) string {
	switch {
	case end == nil:
		return "never"
	case !now.Before(end.AsTime()):
		return "expired"
	}
	return "in " + Short(end.AsTime().Sub(now))
}

// Grant says in words what somebody may do: "operator of web".
func Grant(role pb.Role, pools []string) string {
	text := Word(role)
	if len(pools) > 0 {
		text += " of " + List(IDs(pools))
	}
	return text
}

// Identity says who somebody is, and what that allows: "token:ci, operator of web".
func Identity(me *pb.Identity) string {
	return me.GetName() + ", " + Grant(me.GetRole(), me.GetPools()) + GrantSuffix(me)
}

// DifferenceColumns are those of what a verify found.
var DifferenceColumns = []Column[*pb.Difference]{
	{Head: "Kind", Cell: func(d *pb.Difference) Cell { return Cell{Text: d.GetType(), Tone: Warn} }},
	text("Subject", (*pb.Difference).GetSubject),
	id("Node", (*pb.Difference).GetNode),
	text("Message", (*pb.Difference).GetMessage),
}

// DifferenceLine is a difference as programs read it.
func DifferenceLine(d *pb.Difference) string {
	where := ""
	if d.GetNode() != "" {
		where = " on " + ID(d.GetNode())
	}
	return d.GetType() + " " + dash(d.GetSubject()) + where + ": " + d.GetMessage() + "\n"
}
