package view

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/model/condition"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// What a decision is said to follow from is what it was made from, and leads to its size.
func TestWantsText(t *testing.T) {
	loads := []*pb.ScalingLoad{{Metric: "requests", Value: 65.1, Capacity: 20, Load: 3.255}} // the latest sample
	for _, test := range []struct {
		name     string
		decision *pb.ScalingDecision
		want     string
	}{
		{"steady", &pb.ScalingDecision{Reason: "steady", Size: 4, Serving: 4, Wanted: 4, Load: 2.5, Need: 3.205},
			"recommends 4: 50 requests/s ÷ (20 × 0.78); now 4"},
		{"steady by a trend", &pb.ScalingDecision{Reason: "steady", Size: 5, Serving: 5, Wanted: 5, Load: 2.5, Forecast: 3.5, Need: 4.487},
			"recommends 5: 50 requests/s ÷ (20 × 0.78), +1 for the trend over 0s; now 5"},
		{"without a load", &pb.ScalingDecision{Reason: "steady", Size: 1, Serving: 1, Wanted: 1}, "recommends 1: 0 requests/s ÷ (20 × 0.78); now 1"},
		{"one more would be needed", &pb.ScalingDecision{Reason: "steady", Size: 4, Serving: 4, Wanted: 4, Load: 3.25, Need: 4.167},
			"recommends 4: 65 requests/s ÷ (20 × 0.78), within the tolerance; now 4"},
		{"variants", &pb.ScalingDecision{Reason: "steady", Size: 1, Serving: 1, Wanted: 1, Load: 2.5, Need: 3.205, Unit: "vcpu", Capacity: 4},
			"recommends 1 droplet: 50 requests/s ÷ (20 × 0.78) = 3.21 vCPUs; now 1, with 4 vCPUs"},
		{"more variants would be needed", &pb.ScalingDecision{Reason: "steady", Size: 1, Serving: 1, Wanted: 1, Load: 3.25, Need: 4.167, Unit: "vcpu", Capacity: 4},
			"recommends 1 droplet: 65 requests/s ÷ (20 × 0.78) = 4.17 vCPUs, within the tolerance; now 1, with 4 vCPUs"},
		{"low load", &pb.ScalingDecision{Reason: "low_load", Size: 9, Serving: 9, Wanted: 6, Load: 2.5, Need: 3.205, Peak: 5.2},
			"recommends 6: 50 requests/s ÷ (20 × 0.78), sized for the peak of the stabilization window, 5.2 droplets; now 9"},
	} {
		test.decision.Loads, test.decision.Desired = loads, test.decision.Wanted
		if got := wantsText(test.decision, 0.78); got != test.want {
			t.Errorf("%s:\ngot  %s\nwant %s", test.name, got, test.want)
		}
	}
}

func TestCapacityAdvice(t *testing.T) {
	variant := func(name, region string, rate float64, ms int) *pb.VariantStatus {
		return &pb.VariantStatus{Name: name, Region: region, RequestsPerSecond: rate, ResponseTime: durationpb.New(time.Duration(ms) * time.Millisecond)}
	}
	large := variant("large", "nyc3", 90, 20)
	for _, test := range []struct {
		what, balance string
		weight        int32
		other         *pb.VariantStatus
		want          string
	}{
		{"as fast", "", 0, variant("small", "nyc3", 45, 29), ""},
		{"slower", "", 0, variant("small", "nyc3", 45, 30), "small responds in 30 ms, large in 20 ms: its capacity is higher than it can handle"},
		{"with a weight", "", 50, variant("small", "nyc3", 45, 60), "small responds in 60 ms, large in 20 ms: its weight is higher than it can handle"},
		{"faster by little time", "", 0, variant("small", "nyc3", 45, 11), ""},
		{"much faster", "", 0, variant("small", "nyc3", 45, 5), "large responds in 20 ms, small in 5 ms: its capacity is higher than it can handle"},
		{"in another region", "", 0, variant("small", "ams3", 45, 90), ""},
		{"without requests", "", 0, variant("small", "nyc3", 0, 0), ""},
		{"weights are ignored", "first", 0, variant("small", "nyc3", 45, 60), ""},
	} {
		p := &pb.Pool{
			Backend:         &pb.Backend{Balance: test.balance},
			Template:        &pb.Template{Variants: []*pb.Variant{{Name: "large"}, {Name: "small", Weight: test.weight}}},
			VariantStatuses: []*pb.VariantStatus{large, test.other},
		}
		if got := strings.Join(capacityAdvice(p), "; "); got != test.want {
			t.Errorf("%s: %q, want %q", test.what, got, test.want)
		}
	}
}

func TestWeightAdvice(t *testing.T) {
	variant := func(name, region string, capacity int64, weight int32) *pb.VariantStatus {
		return &pb.VariantStatus{Name: name, Region: region, Droplets: 2, Capacity: 2 * capacity, Weight: weight}
	}
	const elsewhere = "small has 15 % of its weight in other regions instead of 10 %: HAProxy's weight range cannot express that ratio to large"
	for _, test := range []struct {
		what, locality string
		byHand         int32
		large, small   *pb.VariantStatus
		want           string
	}{
		{"in proportion", "", 0, variant("large", "nyc3", 4, 100), variant("small", "ams3", 1, 25), ""},
		{"beyond the range", "", 0, variant("large", "nyc3", 48, 256), variant("small", "nyc3", 1, 10),
			"small gets 1.9 times its share of requests by capacity: HAProxy's weight range cannot express its ratio to large"},
		{"by hand", "", 10, variant("large", "nyc3", 48, 256), variant("small", "nyc3", 1, 10), ""},
		{"own regions are favoured", "prefer", 0, variant("large", "nyc3", 2, 200), variant("small", "ams3", 1, 100), ""},
		{"they are, and the range ends", "prefer", 0, variant("large", "nyc3", 4, 256), variant("small", "ams3", 1, 64), elsewhere},
		{"there is one", "prefer", 0, variant("large", "nyc3", 4, 100), variant("small", "nyc3", 1, 25), ""},
		{"there are no droplets", "prefer", 0, variant("large", "nyc3", 4, 100), new(pb.VariantStatus), ""},
	} {
		p := &pb.Pool{
			Backend:         &pb.Backend{Locality: test.locality},
			Template:        &pb.Template{Variants: []*pb.Variant{{Name: "large"}, {Name: "small", Weight: test.byHand}}},
			VariantStatuses: []*pb.VariantStatus{test.large, test.small},
		}
		if got := strings.Join(weightAdvice(p), "; "); got != test.want {
			t.Errorf("%s: %q, want %q", test.what, got, test.want)
		}
	}
}

func TestMoney(t *testing.T) {
	for amount, want := range map[int64]string{0: "$0.00", 50_000: "$0.05", 8930: "$0.0089", 62_500: "$0.0625", 1_500_000: "$1.50", 1_234_567_891_000: "$1,234,567.89"} {
		if got := Money(amount); got != want {
			t.Errorf("Money(%v) is %s, want %s", amount, got, want)
		}
	}
	if got := Monthly(8930) + " " + Monthly(2_000_000); got != "$6.00 $1,344" {
		t.Errorf("monthly gave %s", got)
	}
}

func TestShort(t *testing.T) {
	for d, want := range map[time.Duration]string{-time.Second: "0s", 119 * time.Second: "119s", 2 * time.Minute: "2m", 3 * time.Hour: "3h", 49 * time.Hour: "2d"} {
		if got := Short(d); got != want {
			t.Errorf("Short(%v) is %s, want %s", d, got, want)
		}
	}
}

// Why a droplet that boots is not healthy is said in words.
func TestFailingCheck(t *testing.T) {
	droplet := func(status, check string) *pb.Droplet {
		return &pb.Droplet{Phase: pb.Phase_PHASE_BOOTING, Status: status, NodesLive: 1,
			Health: []*pb.ServerHealth{{Node: "nodes/lb1", Health: "down", Check: check}}}
	}
	for check, want := range map[string]string{
		"L4CON":  "health check fails: connection refused",
		"L7STS":  "health check fails: unexpected HTTP status",
		"L7TOUT": "health check fails: response timed out",
		"L6RSP":  "health check fails: TLS handshake failed",
		"L7OK":   "",
		"":       "",
	} {
		if got := failingCheck(droplet("active", check)); got != want {
			t.Errorf("%q: got %q, want %q", check, got, want)
		}
		if got := failingCheck(droplet("new", check)); got != "" {
			t.Errorf("%q before the droplet is active: %q", check, got)
		}
	}
}

// Beside the condition that says why a variant is refused, the line of the pool does not.
func TestRefusedVariants(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	pool := &pb.Pool{Name: "pools/web", VariantStatuses: []*pb.VariantStatus{{Name: "large", Refusal: &pb.VariantRefusal{
		Message: "it is sold out", RetryTime: timestamppb.New(now.Add(3 * time.Minute))}}}}
	refusal := &pb.Condition{Type: string(condition.VariantRefused), Pool: pool.Name,
		Parameters: map[string]string{condition.ParameterVariant: "large"}}
	if line := variantsLine(now, pool, []*pb.Condition{refusal}); strings.Contains(line, "sold out") || !strings.Contains(line, "unavailable until") {
		t.Errorf("the line is %s", line)
	}
	refusal.Parameters[condition.ParameterVariant] = "small"
	if line := variantsLine(now, pool, []*pb.Condition{refusal}); !strings.Contains(line, "sold out") {
		t.Errorf("beside the condition of another variant, the line is %s", line)
	}
	if line := variantsLine(now.Add(time.Hour), pool, nil); strings.Contains(line, "unavailable") {
		t.Errorf("after the retry time, the line is %s", line)
	}
}
