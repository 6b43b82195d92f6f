package etcdhost

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/etcdrepair"
)

// Member is an entry of etcd's member list.
type Member = etcdrepair.Member

// Member returns the entry that the host has once it has joined, without the ID.
func (h Host) Member() Member { return Member{Name: h.Name, PeerURLs: []string{h.PeerURL()}} }

// ListMembers returns the members as this host knows them.
func (h Host) ListMembers(ctx context.Context) ([]Member, error) {
	out, err := h.run(ctx, "listing etcd's members", etcdctl+" member list -w json", nil)
	if err != nil {
		return nil, err
	}

	var list struct{ Members []Member }
	err = json.Unmarshal([]byte(out), &list)
	return list.Members, err
}

// AddMember adds a voter unless it is listed. It is no learner at first, because etcd before 3.5.20 does not save a promotion.
func (h Host) AddMember(ctx context.Context, added Host) error {
	members, err := h.ListMembers(ctx)
	if err != nil || slices.ContainsFunc(members, func(m Member) bool { return slices.Contains(m.PeerURLs, added.PeerURL()) }) {
		return err
	}
	_, err = h.run(ctx, "adding the etcd member "+added.Name, etcdctl+" member add "+added.Name+" --peer-urls "+added.PeerURL(), nil)
	return err
}

// RemoveMember removes a member if it is listed.
func (h Host) RemoveMember(ctx context.Context, id uint64) error {
	members, err := h.ListMembers(ctx)
	if err != nil || !slices.ContainsFunc(members, func(m Member) bool { return m.ID == id }) {
		return err
	}
	_, err = h.run(ctx, fmt.Sprintf("removing the etcd member %x", id), fmt.Sprintf("%s member remove %x", etcdctl, id), nil)
	return err
}

// RemoveCommand returns the shell command with which an operator removes the member with a name.
func RemoveCommand(name string) string {
	return "etcdctl member remove $(etcdctl member list | grep ', " + name + ",' | cut -d, -f1)"
}
