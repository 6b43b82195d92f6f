package etcd

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
)

// maxMetrics bounds the bytes that are read of a member's metrics.
const maxMetrics = 4 << 20

// addMetrics completes a member from its metrics, which need no etcd user. A status has no quota before etcd 3.6, and some versions
// show it only to root. After an error the values stay unknown.
func (s *Store) addMetrics(ctx context.Context, m *etcdhealth.Member) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(m.Endpoint, "/")+"/metrics", http.NoBody)
	if err != nil {
		return
	}
	files := s.TLSState()
	transport := &http.Transport{TLSClientConfig: files.config(s.connections.base), DisableKeepAlives: true, DisableCompression: true}
	defer transport.CloseIdleConnections() // also ends a dial that outlasts ctx
	response, err := transport.RoundTrip(request)
	if err != nil {
		return
	}
	defer response.Body.Close()

	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(io.LimitReader(response.Body, maxMetrics))
	if err != nil {
		return
	}
	gauge := func(name string) int64 { return int64(cmp.Or(families[name].GetMetric()...).GetGauge().GetValue()) }

	m.Quota = gauge("etcd_server_quota_backend_bytes")
	m.Size = cmp.Or(m.Size, gauge("etcd_mvcc_db_total_size_in_bytes"))
	m.SizeInUse = cmp.Or(m.SizeInUse, gauge("etcd_mvcc_db_total_size_in_use_in_bytes"))
	m.IsLeader = gauge("etcd_server_is_leader") == 1
}
