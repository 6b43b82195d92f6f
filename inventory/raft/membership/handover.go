package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/doproxy/doproxy/inventory"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// HandOver hands the leadership to a voter that keeps up; with onlyAble, to one whose
// agent may act as leader, or to none. They are asked just before. To a member that is
// away, or whose disk hangs, the library (raft 1.8.0, leadershipTransfer) would not hand
// over: it might wait for that member as long as it is away, and take no writes
// meanwhile; if it is asked twice, for ever.
func (a *Admin) HandOver(onlyAble bool) error {
	ctx, cancel := context.WithTimeout(a.opts.Context, a.opts.Timeout)
	defer cancel()
	able, others, slow := a.successors(a.probe(ctx))
	if !onlyAble {
		able = append(able, others...)
	}
	return a.transfer(ctx, able, slow)
}

// HandOverTo is HandOver to the first of some nodes that can take the leadership.
func (a *Admin) HandOverTo(nodes []string) error {
	ctx, cancel := context.WithTimeout(a.opts.Context, a.opts.Timeout)
	defer cancel()
	able, _, _ := a.successors(a.probe(ctx))

	var chosen []*storev1.MemberState
	for _, node := range nodes {
		if i := slices.IndexFunc(able, func(m *storev1.MemberState) bool { return m.Node == node }); i >= 0 {
			chosen = append(chosen, able[i])
		}
	}
	return a.transfer(ctx, chosen, nil)
}

// transfer hands the leadership to the first of the able members that takes it. The slow ones explain why there is none.
func (a *Admin) transfer(ctx context.Context, able, slow []*storev1.MemberState) error {
	switch {
	case len(able) == 0 && len(slow) > 0:
		return fmt.Errorf("%w: no other eligible voter is up to date: %s is lagging", inventory.ErrUnavailable, slow[0].Node)
	case len(able) == 0:
		if err := a.opts.Confirm(ctx); err != nil { // to a former leader, members of the next term seem unhealthy
			return err
		}
		return inventory.Refuse("no other voter is available to lead")
	}
	var errs error
	for _, m := range able {
		err := a.opts.Transport.Transfer(a.opts.Context, raft.ServerID(m.Id), raft.ServerAddress(m.Address))
		if err == nil {
			return nil
		}
		errs = errors.Join(errs, fmt.Errorf("%s: %w", m.Node, err))
	}
	return fmt.Errorf("%w: %w", inventory.ErrUnavailable, errs)
}

// successors returns the healthy voters beside this member in turn, so that each comes to
// lead if the leadership is handed over again and again: those whose agent may act as
// leader, the others, and those that do not keep up.
func (a *Admin) successors(members []*storev1.MemberState) (able, others, slow []*storev1.MemberState) {
	next := slices.IndexFunc(members, func(m *storev1.MemberState) bool { return m.Leader }) + 1
	for _, m := range slices.Concat(members[next:], members[:next]) {
		id := raft.ServerID(m.Id)
		switch record := a.opts.Registry.record(id); {
		case m.Leader || !m.Voter || !m.Healthy:
		case !a.opts.Transport.KeepsUp(id):
			slow = append(slow, m)
		case record != nil && record.NeverLead:
			others = append(others, m)
		default:
			able = append(able, m)
		}
	}
	return able, others, slow
}
