// Package applogservice implements AppLogService.
package applogservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

const (
	defaultLines = 100
	// readTimeout is how long an unresponsive droplet delays the output of the others.
	readTimeout        = 2 * time.Second
	maxConcurrentReads = 100
	// maxResponseBytes keeps a response below gRPC's default limit. Each line counts lineOverhead for its time and framing.
	maxResponseBytes = 3 << 20
	lineOverhead     = 40
)

var errNoContainer = errors.New("its release has no template.container, so doproxy cannot read its output: use SSH")

// Service implements pb.AppLogServiceServer.
type Service struct {
	pb.UnimplementedAppLogServiceServer

	Store *txn.Store
	Units container.Client
}

// reading is one droplet's part of a response.
type reading struct {
	page unit.LogPage
	err  error
}

// GetAppLog implements pb.AppLogServiceServer. Its cursor is a URL query of each droplet's own cursor, so nodes keep no state.
func (s *Service) GetAppLog(ctx context.Context, req *pb.GetAppLogRequest) (*pb.GetAppLogResponse, error) {
	lines := defaultLines
	if req.Limit != nil {
		lines = int(req.GetLimit())
	}
	if lines < 0 || lines > unit.MaxLines {
		return nil, api.Invalid("limit", lines, "must be 0 to "+strconv.Itoa(unit.MaxLines))
	}
	cursors, err := url.ParseQuery(req.GetCursor())
	if err != nil {
		return nil, api.Invalid("cursor", "", "is malformed: send that of the previous response")
	}
	if len(cursors) > 0 { // a droplet without a cursor is new, so all of its output follows
		lines = unit.MaxLines
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, droplets, err := s.selectDroplets(scope.Visible(ctx, st), req)
	if err != nil {
		return nil, err
	}
	stored, err := storedLog(st, p, req.GetGeneration())
	if err != nil && req.GetCursor() == "" {
		return nil, err
	}

	readings := make([]reading, len(droplets))
	var reads errgroup.Group
	reads.SetLimit(maxConcurrentReads)
	for i, d := range droplets {
		if st.ContainerOf(p, d) == nil {
			readings[i].err = errNoContainer
			continue
		}
		reads.Go(func() error {
			readings[i] = s.read(ctx, container.TargetOf(st, d), cursors.Get(d.Name), lines, maxResponseBytes/len(droplets), len(d.Name))
			return nil
		})
	}
	_ = reads.Wait() // errors are per droplet

	res := merge(droplets, readings)
	if req.GetCursor() == "" && req.GetDroplet() == "" {
		res.StartFailure = stored
	}
	return res, nil
}

// storedLog returns what outlives the droplets of a release, or nil. Zero selects the last requested one.
func storedLog(st *inventory.State, p *inventory.Pool, generation int64) (*pb.StartFailure, error) {
	if generation == 0 {
		return view.LastStartFailure(st, p), nil
	}
	if g := st.Generation(p.Name, generation); g != nil {
		return view.StoredLog(st, p, g), nil
	}
	if generation == release.CurrentRollout(st, p).Generation { // the first has no record until another follows
		return view.StartFailure(st, p), nil
	}
	return nil, view.GenerationNotFound(p.Name, generation, st.PoolGenerations(p.Name))
}

// selectDroplets returns the pool and the droplets that a request names, including kept ones. st has only the caller's pools.
func (s *Service) selectDroplets(st *inventory.State, req *pb.GetAppLogRequest) (*inventory.Pool, []*inventory.Droplet, error) {
	name, err := selectPool(st, req)
	if err != nil {
		return nil, nil, err
	}
	p, err := s.Store.FindManagedPool(st, name, "")
	if err != nil {
		return nil, nil, err
	}

	droplets := slices.DeleteFunc(slices.Concat(st.PoolKept(name), st.PoolDroplets(name)), func(d *inventory.Droplet) bool {
		mayBeDeleted := d.Phase == inventory.Deleting && container.SharesAddress(st, d)
		return !isRequested(d, req) || mayBeDeleted
	})
	if p.Template.Container != nil {
		return p, droplets, nil
	}

	// Its first container may have been rolled back.
	droplets = slices.DeleteFunc(droplets, func(d *inventory.Droplet) bool { return st.ContainerOf(p, d) == nil })
	stored, _ := storedLog(st, p, req.GetGeneration())
	hasStoredLog := stored != nil && req.GetDroplet() == ""
	if len(droplets) == 0 && !hasStoredLog {
		return nil, nil, api.Invalid("pool", name, "has no template.container, so doproxy cannot read its application's output: use SSH")
	}
	return p, droplets, nil
}

func isRequested(d *inventory.Droplet, req *pb.GetAppLogRequest) bool {
	if name := req.GetDroplet(); name != "" && name != d.Name {
		return false
	}
	return req.GetGeneration() == 0 || req.GetGeneration() == release.GenerationOf(d)
}

// selectPool returns the name of the pool that a request is about.
func selectPool(st *inventory.State, req *pb.GetAppLogRequest) (name string, err error) {
	if req.GetPool() != "" {
		if name, err = api.ParsePool("pool", req.GetPool()); err != nil {
			return "", err
		}
	}
	switch d := cmp.Or(st.Droplets.Get(req.GetDroplet()), st.KeptDroplet(req.GetDroplet())); {
	case d != nil && (name == "" || name == d.Pool):
		return d.Pool, nil
	case req.GetDroplet() != "":
		return "", api.Invalid("droplet", req.GetDroplet(), "does not exist, was deleted or is in another pool: see `doproxy droplet list`")
	case name != "":
		return name, nil
	}

	names := slices.Sorted(st.Pools.Keys())
	if len(names) != 1 {
		return "", missingPool(names)
	}
	return names[0], nil
}

// missingPool returns the error for a request that names neither a droplet nor one of the pools.
func missingPool(pools []string) error {
	if len(pools) == 0 {
		return api.Invalid("pool", nil, "there are no pools yet")
	}
	return api.Invalid("pool", nil, "name one of the pools ("+phrase.ShortList(pools)+"), as in `doproxy logs "+pools[0]+" --app`")
}

// read returns the lines after a cursor, or the last ones without it. Of more than maxBytes, it drops the oldest.
func (s *Service) read(ctx context.Context, t container.Target, cursor string, lines, maxBytes, nameBytes int) (r reading) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	if cursor == "" {
		r.page, r.err = s.Units.Tail(ctx, t, unit.AppLog, lines)
	} else {
		r.page, r.err = s.Units.After(ctx, t, unit.AppLog, cursor)
	}
	if r.err != nil {
		r.page = unit.LogPage{Cursor: cursor}
	}
	for i, line := range slices.Backward(r.page.Lines) {
		if maxBytes -= len(line.Text) + nameBytes + lineOverhead; maxBytes < 0 {
			r.page.Lines, r.page.Dropped = r.page.Lines[i+1:], r.page.Dropped+i+1
			break
		}
	}
	return r
}

func merge(droplets []*inventory.Droplet, readings []reading) *pb.GetAppLogResponse {
	res := &pb.GetAppLogResponse{Errors: map[string]string{}}
	cursors := url.Values{"_": {""}} // an empty pool has a cursor too
	for i, d := range droplets {
		r := &readings[i]
		cursors.Set(d.Name, r.page.Cursor)
		switch {
		case r.err == nil:
			res.Droplets++
		case d.Phase == inventory.Serving, d.IsRestorable():
			res.Errors[d.Name] = r.err.Error()
		}
		if r.page.Dropped > 0 {
			res.Errors[d.Name] = fmt.Sprintf("%d lines were skipped, because there is too much output", r.page.Dropped)
		}
		for _, line := range r.page.Lines {
			res.Entries = append(res.Entries, &pb.AppLogEntry{
				Time: api.Timestamp(line.Time), Droplet: d.Name, Generation: release.GenerationOf(d), Text: line.Text,
			})
		}
	}
	slices.SortStableFunc(res.Entries, func(a, b *pb.AppLogEntry) int { return a.GetTime().AsTime().Compare(b.GetTime().AsTime()) })
	res.Cursor = cursors.Encode()
	return res
}
