package clustercmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// statusQuery selects what `status` and `top` show.
type statusQuery struct {
	events   int32
	readKeys bool   // q ends a live display
	pool     string // if set, the traffic is that of this pool's droplets

	isPoolOnly bool // only that pool and its droplets are shown
}

// statusReport is the result of a statusQuery.
type statusReport struct {
	status   *doproxyv1.GetStatusResponse
	traffic  *doproxyv1.GetTrafficResponse // nil if unavailable
	droplets []*doproxyv1.Droplet
	splits   []*doproxyv1.Split
	pool     *doproxyv1.Pool // set if the query is for one pool only; status may then be nil
}

// statusLayout formats a report for a terminal.
type statusLayout func(output.Style, statusReport) []string

func (q statusQuery) fetch(s *session.Session) (r statusReport, err error) {
	if q.isPoolOnly {
		return q.fetchPool(s)
	}
	ctx, cancel := context.WithTimeout(s.Ctx, view.TrafficTimeout)
	defer cancel()
	var calls sync.WaitGroup
	calls.Go(func() { // the status is useful without the statistics
		r.traffic, _ = s.GetTraffic(ctx, &doproxyv1.GetTrafficRequest{Pool: q.pool, AllDroplets: q.pool != ""})
	})
	r.status, err = s.Status(q.events)
	r.splits = view.LoadSplits(s.Ctx, s, r.status.GetPools()...)
	calls.Wait()
	if err != nil || q.pool == "" {
		return r, err
	}
	list, err := s.Droplets(q.pool)
	r.droplets = append(list.GetDroplets(), list.GetMembers()...)
	return r, err
}

// json returns the status object, with the members splits and traffic if there are any.
func (r statusReport) json() json.RawMessage {
	if r.pool != nil {
		return output.ProtoJSON(r.pool)
	}
	object := output.ProtoJSON(r.status)
	if len(r.splits) > 0 {
		list := make([][]byte, len(r.splits))
		for i, split := range r.splits {
			list[i] = output.ProtoJSON(split)
		}
		object = fmt.Appendf(bytes.TrimSuffix(object, []byte("}")), `,"splits":[%s]}`, bytes.Join(list, []byte(",")))
	}
	if r.traffic == nil {
		return object
	}
	return fmt.Appendf(bytes.TrimSuffix(object, []byte("}")), `,"traffic":%s}`, output.ProtoJSON(r.traffic))
}

func (r statusReport) text(s *session.Session, layout statusLayout) string {
	if s.Format == "table" || r.pool != nil {
		return strings.Join(layout(s.Style, r), "\n") + "\n"
	}
	return view.StatusLines(s.Options.Now(), output.Sanitized(r.status)) + view.NewTraffic(output.Sanitized(r.traffic)).Lines() +
		render.SplitLines(r.splits)
}
