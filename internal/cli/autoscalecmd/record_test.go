package autoscalecmd

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// The first row that is recorded has the load of all nodes.
func TestFirstRecordedRow(t *testing.T) {
	epoch := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	r := recorder{last: map[string]*doproxyv1.LoadSample{}, received: map[string]time.Time{}, rates: map[string]float64{}}
	var rows []string
	for i := range 4 {
		at := epoch.Add(time.Duration(i) * time.Second)
		node := []string{"nodes/lb1", "nodes/lb2"}[i%2]
		r.add(&doproxyv1.LoadSample{Node: node, Time: timestamppb.New(at), Requests: int64(100 * (i / 2))}, at)
		rows = append(rows, r.row(at))
	}
	if rows[2] != "" || !strings.Contains(rows[3], ",100.00,") {
		t.Errorf("%q", rows)
	}
}
