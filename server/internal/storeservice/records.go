package storeservice

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/paging"
	"github.com/doproxy/doproxy/server/internal/txn"
)

const maxKey = 1024

// recordKey returns a record's absolute key.
func (s *Service) recordKey(field, key string) (string, error) {
	prefix := s.Store.Keys.Prefix()
	switch {
	case key == "" && field == "key":
		return "", api.Invalid(field, key, "is missing: see doproxy store list")
	case len(key) > maxKey:
		return "", api.Invalid(field, key, fmt.Sprintf("is too long: at most %d bytes", maxKey))
	case strings.HasPrefix(key, prefix):
		return key, nil
	case strings.HasPrefix(key, "/"):
		return "", api.Invalid(field, key, "is not a key of this cluster: keys begin with "+prefix)
	}
	return prefix + key, nil
}

// ListRecords implements pb.StoreServiceServer.
func (s *Service) ListRecords(ctx context.Context, req *pb.ListRecordsRequest) (*pb.ListRecordsResponse, error) {
	prefix, err := s.recordKey("prefix", req.GetPrefix())
	if err != nil {
		return nil, err
	}
	var l inventory.Listing
	err = s.Store.Call(ctx, func(ctx context.Context) error {
		l, err = s.Store.Backend.List(ctx, prefix)
		return err
	})
	if err != nil {
		return nil, err
	}
	aside := s.Store.Mirror.State().Unreadable
	show := func(kv inventory.KV) *pb.Record {
		r := api.RecordToProto(kv, aside[kv.Key])
		r.Value = nil
		return r
	}
	records, next, err := paging.Page(l.KVs, func(kv inventory.KV) string { return kv.Key }, show,
		paging.Request{Listing: "records " + prefix, Size: req.GetPageSize(), DefaultSize: 1000, MaxSize: 10_000, Token: req.GetPageToken()})
	if err != nil {
		return nil, err
	}
	return &pb.ListRecordsResponse{Records: records, Revision: int64(l.Revision), NextPageToken: next}, nil
}

// GetRecord implements pb.StoreServiceServer.
func (s *Service) GetRecord(ctx context.Context, req *pb.GetRecordRequest) (*pb.Record, error) {
	kv, err := s.record(ctx, req.GetKey())
	if err != nil {
		return nil, err
	}
	if !req.GetSecrets() {
		kv.Value = withoutSecrets(s.Store.Mirror.State().Meta, kv)
	}
	return api.RecordToProto(kv, s.Store.Mirror.State().Unreadable[kv.Key]), nil
}

// withoutSecrets hashes the secrets in a record's value. A value that has none, or is not JSON, is unchanged.
func withoutSecrets(meta *inventory.Meta, kv inventory.KV) []byte {
	below, _ := inventory.CutCluster(kv.Key)
	folder, _, _ := strings.Cut(below, "/")
	hasKey := slices.Contains([]string{"authority", "acme", "site-certificates"}, folder)
	isSecret := func(member string) bool {
		switch member {
		case "setup", "shutdown", "matcher": // host scripts, and what a pending route matches
			return true
		case "key":
			return hasKey
		case "headers":
			return folder == "settings"
		}
		return secret.IsName(member)
	}
	return hashSecrets(meta, kv.Value, false, isSecret)
}

// hashSecrets walks a JSON value. With isWhole, every string is treated as a secret.
func hashSecrets(meta *inventory.Meta, value []byte, isWhole bool, isSecret func(member string) bool) []byte {
	var text string
	var items []json.RawMessage
	var members map[string]json.RawMessage
	var next any
	isSame := true
	edit := func(inner json.RawMessage, isWhole bool) json.RawMessage {
		edited := hashSecrets(meta, inner, isWhole, isSecret)
		isSame = isSame && bytes.Equal(inner, edited)
		return edited
	}
	switch {
	case json.Unmarshal(value, &text) == nil:
		hashed := secret.Replace(text, meta.HashSecret)
		if isWhole {
			hashed = meta.HashSecret(text)
		}
		next, isSame = hashed, hashed == text
	case json.Unmarshal(value, &items) == nil:
		for i := range items {
			items[i] = edit(items[i], isWhole)
		}
		next = items
	case json.Unmarshal(value, &members) == nil:
		for name := range members {
			members[name] = edit(members[name], isWhole || isSecret(name))
		}
		next = members
	}
	if isSame {
		return value
	}
	hashed, _ := json.Marshal(next) // of valid JSON
	return hashed
}

func (s *Service) record(ctx context.Context, key string) (inventory.KV, error) {
	key, err := s.recordKey("key", key)
	if err != nil {
		return inventory.KV{}, err
	}
	kv, err := s.Store.Get(ctx, key)
	if err == nil && kv.Mod == 0 {
		err = &api.Error{Code: codes.NotFound, Reason: api.ReasonRecordNotFound,
			Message:  fmt.Sprintf("record %s not found: list records with doproxy store list", key),
			Metadata: map[string]string{"key": key}, Missing: []string{key}}
	}
	return kv, err
}

// DeleteRecord implements pb.StoreServiceServer.
func (s *Service) DeleteRecord(ctx context.Context, req *pb.DeleteRecordRequest) (*pb.DeleteRecordResponse, error) {
	key, err := s.recordKey("key", req.GetKey())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "delete record "+key)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Record], err error) {
		kv, err := s.record(ctx, key)
		if err != nil {
			return d, err
		}
		why, aside := st.Unreadable[key]
		if foreign := s.foreignDroplet(st, key); !aside && foreign != "" {
			why, aside = foreign, true
		}
		switch {
		case req.GetRevision() != 0 && req.GetRevision() != int64(kv.Mod):
			return d, &api.Error{Code: codes.Aborted, Reason: api.ReasonRecordChanged, Claim: api.NothingChanged,
				Metadata: map[string]string{"key": key, "revision": fmt.Sprint(int64(kv.Mod))},
				Message: fmt.Sprintf("record %s changed since revision %d was read: read it again and retry", key,
					req.GetRevision())}
		case !aside:
			return d, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRecordInUse, Claim: api.NothingChanged, Subject: key,
				Metadata: map[string]string{"key": key},
				Message: fmt.Sprintf("record %s is valid and in use: change the resource instead (doproxy droplet delete, pool delete, "+
					"apply, node delete)", key)}
		}
		if kind, names := inventory.ParseKey(key); kind == inventory.DropletKind && st.Unreadable[key] != "" && st.Pools.Get(names[0]) != nil {
			pool := *st.Pools.Get(names[0])
			if ids := edit.WithProtection(pool.ImportProtected, st.Droplets.Get(names[1])); len(ids) > len(pool.ImportProtected) {
				pool.ImportProtected = ids
				d.Txn.Add(inventory.Put(s.Store.Keys, &pool))
			}
		}
		d.ReplacesUnreadable = true
		d.Result = api.RecordToProto(kv, why)
		d.Txn.Add(inventory.Guard{Key: key, Mod: kv.Mod}, inventory.Op{Key: key, Delete: true})
		d.Event = &inventory.Event{Type: condition.RecordDeleted,
			Message: "record " + key + " was deleted by request; it had been ignored: " + why}
		return d, nil
	})
	return &pb.DeleteRecordResponse{Record: out.Result}, err
}

// foreignDroplet returns the leader's message if the record refers to a droplet outside the cluster, or "".
func (s *Service) foreignDroplet(st *inventory.State, key string) string {
	if st.Report == nil {
		return ""
	}
	for _, c := range st.Report.Conditions {
		if c.Type == inventory.EventForeignDroplet && s.Store.Keys.Droplet(c.Pool, c.Droplet) == key {
			return c.Message
		}
	}
	return ""
}
