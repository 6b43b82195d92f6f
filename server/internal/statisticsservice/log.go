package statisticsservice

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/idn"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/traffic"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

const (
	defaultLogLimit, maxLogLimit = 100, 10_000
	maxPathFilter                = 800
	maxCursor                    = 256 << 10
)

// GetAccessLog implements pb.StatisticsServiceServer.
func (s *Service) GetAccessLog(ctx context.Context, req *pb.GetAccessLogRequest) (*pb.GetAccessLogResponse, error) {
	state := s.state()
	query, err := parseLogRequest(req)
	if err != nil {
		return nil, err
	}
	if query.Filter.Pools, query.Filter.Server, err = s.selectLogSource(ctx, state, req); err != nil {
		return nil, err
	}
	nodes, coverage := splitResults(state, s.log(ctx, query))
	hostnames := map[string]string{}
	for _, d := range s.logged() {
		hostnames[haproxy.ServerName(d.ID)] = api.Hostname(d)
	}
	resp := &pb.GetAccessLogResponse{Coverage: coverage}
	for _, n := range nodes {
		query.Cursors[n.Node] = n.Value.Cursor // a missing node keeps its position
		resp.Skipped, resp.Sampled = resp.Skipped || n.Value.HasGap, resp.Sampled || n.Value.IsSampled
		for _, e := range n.Value.Entries {
			resp.Entries = append(resp.Entries, entryToProto(&e, n.Node, cmp.Or(hostnames[e.Server], e.Server)))
		}
	}
	slices.SortStableFunc(resp.Entries, func(a, b *pb.AccessLogEntry) int { return a.Time.AsTime().Compare(b.Time.AsTime()) })
	excess := max(0, len(resp.Entries)-int(query.Limit))
	resp.Entries, resp.Skipped = resp.Entries[excess:], req.GetCursor() != "" && (resp.Skipped || excess > 0)
	cursor, err := json.Marshal(query.Cursors)
	resp.Cursor = hex.EncodeToString(cursor)
	return resp, err
}

var (
	hostPattern = lazyregexp.New(`^((\*\.)?[\w.-]{1,128}|\[[\da-f:.]{2,45}])$`)
	statusList  = lazyregexp.New(`^[1-5](\d\d|xx)(,[1-5](\d\d|xx)){0,19}$`)
)

func parseLogRequest(req *pb.GetAccessLogRequest) (traffic.LogRequest, error) {
	r := traffic.LogRequest{Limit: uint16(cmp.Or(req.GetLimit(), defaultLogLimit)), Follow: req.GetFollow()}
	var v api.Violations
	v.Check(req.GetLimit() >= 0 && req.GetLimit() <= maxLogLimit, "limit", req.GetLimit(), "is out of range: use 1 to 10000")
	if status := strings.ToLower(req.GetStatus()); status != "" {
		v.Check(statusList.MatchString(status), "status", req.GetStatus(), "is invalid: use up to 20 codes or classes, such as 404,5xx")
		r.Filter.Statuses = strings.Split(strings.ReplaceAll(status, "x", ""), ",")
	}
	if path := req.GetPath(); path != "" {
		v.Check(path[0] == '/' && len(path) <= maxPathFilter, "path", path, "must start with / and have at most 800 bytes")
		r.Filter.PathPrefix = path
	}
	if host := req.GetHost(); host != "" {
		r.Filter.Host = accesslog.NormalizeHost(idn.ToASCII(host))
		v.Check(hostPattern.MatchString(r.Filter.Host), "host", host,
			"is invalid: use up to 128 characters without a scheme or port, such as example.com or *.example.com")
	}
	if client := req.GetClient(); client != "" {
		r.Filter.Client, _ = netip.ParsePrefix(client)
		if address, err := netip.ParseAddr(client); err == nil {
			r.Filter.Client = netip.PrefixFrom(address.Unmap(), address.Unmap().BitLen())
		}
		v.Check(r.Filter.Client.IsValid(), "client", client, "is not an IP address or a network such as 203.0.113.0/24")
	}
	if cursor := req.GetCursor(); cursor != "" {
		data, err := hex.DecodeString(cursor)
		v.Check(err == nil && len(cursor) <= maxCursor && json.Unmarshal(data, &r.Cursors) == nil, "cursor", cursor,
			"is not the cursor of a previous response")
	}
	if r.Cursors == nil {
		r.Cursors = map[string]accesslog.Cursor{}
	}
	return r, v.Err()
}

// selectLogSource returns the pools and the server of a filter. Only a caller with access to all pools gets none, which also selects the
// requests that matched no pool.
func (s *Service) selectLogSource(ctx context.Context, state *inventory.State, req *pb.GetAccessLogRequest,
) (pools []string, server string, err error) {
	if req.GetPool() == "" && req.GetDroplet() == "" {
		return auth.FromContext(ctx).Pools, "", nil
	}
	if pools, err = selectPools(ctx, state, req.GetPool()); err != nil || req.GetDroplet() == "" {
		return pools, "", err
	}
	var sharing []string // a member may be in several pools
	for _, d := range s.logged() {
		if api.Hostname(d) == req.GetDroplet() && slices.Contains(pools, d.Pool) {
			sharing, server = append(sharing, d.Pool), haproxy.ServerName(d.ID)
		}
	}
	if server != "" {
		return sharing, server, nil
	}
	return nil, "", &api.Error{
		Code: codes.NotFound, Reason: api.ReasonDropletNotFound,
		Message: fmt.Sprintf("droplet %s does not exist", api.Quote(req.GetDroplet())), Advice: "`doproxy droplet list` lists the droplets",
	}
}

func entryToProto(e *accesslog.Entry, node, droplet string) *pb.AccessLogEntry {
	m := &pb.AccessLogEntry{
		Time: timestamppb.New(e.Time), Node: api.NodeName(node), Pool: api.PoolName(e.Pool), Droplet: droplet, Host: e.Host,
		Method: e.Method, Path: e.Path, Status: int32(e.Status), ResponseBytes: e.Bytes, Duration: durationpb.New(e.Duration),
		TerminationCode: e.Termination, Termination: accesslog.DescribeTermination(e.Termination),
		UserAgent: e.UserAgent, RequestId: e.RequestID,
	}
	if e.Client.IsValid() {
		m.Client = e.Client.String()
	}
	return m
}
