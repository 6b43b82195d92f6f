package api

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// NoPool is the etag of a pool that does not exist.
const NoPool = "none"

// SpecFromProto is the specification that a message gives of a pool. It takes the message
// as it is, without what a record cannot hold; ValidatePool says what is wrong with it.
func SpecFromProto(m *pb.Pool) inventory.PoolSpec {
	var spec inventory.PoolSpec
	read(m, &spec)
	spec.Name = ID(m.GetName())
	spec.Normalize()
	return spec
}

// SpecToProto is a pool's specification as a message without output-only fields and
// without desired.
func SpecToProto(s inventory.PoolSpec) *pb.Pool {
	m := new(pb.Pool)
	write(&s, m)
	m.Name = PoolName(s.Name)
	return m
}

// desiredToProto is the specification and how many droplets are desired.
func desiredToProto(s inventory.PoolSpec, desired int) *pb.Pool {
	m := SpecToProto(s)
	m.Desired = new(int32(desired))
	return m
}

// PoolToProto is a pool with its user data, or without secrets with the hash of that; droplets are those of the pool.
func PoolToProto(meta *inventory.Meta, p *inventory.Pool, droplets []*inventory.Droplet, secrets bool) *pb.Pool {
	m := PoolSummary(meta, p, droplets, PoolETag(meta, p))
	if secrets {
		whole := SpecToProto(p.PoolSpec)
		m.Template, m.Autoscaling, m.Backend = whole.Template, whole.Autoscaling, whole.Backend
	}
	return m
}

// withHashes is a specification with hashes in place of its secrets.
func withHashes(meta *inventory.Meta, s inventory.PoolSpec) inventory.PoolSpec {
	return s.WithSecrets(func(_, text string) string { return meta.HashSecret(text) })
}

// HasSecretHash says whether a secret has this hash, or had it in an older version, whose hashes had no key. It tells who
// asks whether a guess at the secret is right: only those who may see it may ask.
func HasSecretHash(meta *inventory.Meta, data, hash string) bool {
	return data != "" && (hash == meta.HashSecret(data) || hash == fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(data))))
}

// PoolSummary is a pool with hashes in place of its user data and other secrets, so that it can be written back unchanged.
// etag is what PoolETag returns for the pool.
func PoolSummary(meta *inventory.Meta, p *inventory.Pool, droplets []*inventory.Droplet, etag string) *pb.Pool {
	return WithPoolStatus(HashedPool(meta, p, etag), p, droplets)
}

// HashedPool is the part of PoolSummary that is costly to build. It does not depend on droplets, so it can be cached.
func HashedPool(meta *inventory.Meta, p *inventory.Pool, etag string) *pb.Pool {
	m := desiredToProto(withHashes(meta, p.PoolSpec), p.WithoutStop().Desired)
	m.Etag = etag
	return m
}

// WithPoolStatus adds the rest of PoolSummary to m, and returns it.
func WithPoolStatus(m *pb.Pool, p *inventory.Pool, droplets []*inventory.Droplet) *pb.Pool {
	m.VariantStatuses = variantStatuses(p, droplets)
	var cost inventory.MicroDollars
	for _, d := range droplets {
		switch d.Phase {
		case inventory.Serving:
			m.Serving++
		case inventory.Requested, inventory.Booting:
			m.Starting++
		case inventory.Draining, inventory.Deleting:
			m.Leaving++
		}
		if d.Protected {
			m.Protected++
		}
		if d.Phase == inventory.Serving && !d.UnhealthySince.IsZero() {
			m.Unhealthy++
		}
		if d.IsEjected() {
			m.Ejected++
		}
		cost += d.PriceHourly
	}
	m.CostHourlyMicros = int64(cost)
	m.CreateTime = Timestamp(p.Created)
	m.CreateBackoff = backoffToProto(p)
	m.Stopped = p.IsStopped()
	m.Lock = LockToProto(p.Lock)
	m.Pause = PauseToProto(p.Paused)
	if manual := p.ManualMaintenance; manual != nil {
		m.ManualMaintenance = &pb.ManualMaintenance{Caller: manual.By, StartTime: Timestamp(manual.Since), StopsWork: manual.StopsWork}
	}
	m.RestoreTime = Timestamp(p.RestoredAt)
	if p.Rebalance != nil {
		m.RebalanceTime = Timestamp(p.Rebalance.Since)
	}
	m.Overrides = OverridesToProto(p.Overrides)
	m.DesiredBy = cmp.Or(p.DesiredBy, inventory.DesiredByRequest)
	m.DesiredTime = Timestamp(p.DesiredAt)
	return m
}

func backoffToProto(p *inventory.Pool) *pb.CreateBackoff {
	if p.Reason == "" && p.Failures == 0 && p.Stopped.IsZero() {
		return nil
	}
	message := p.Reason
	if p.FailedGeneration != 0 && message != "" {
		message = fmt.Sprintf("generation %d only: %s", p.FailedGeneration, message)
	}
	return &pb.CreateBackoff{
		Generation:   p.FailedGeneration,
		Message:      message,
		RefusedField: p.RefusedField,
		Failures:     int32(p.Failures),
		RetryTime:    Timestamp(p.RetryAt),
		StopTime:     Timestamp(p.Stopped),
		Fix:          p.BackoffFix(),
	}
}

// PauseToProto is nil for none.
func PauseToProto(p *inventory.Pause) *pb.Pause { return shown[pb.Pause](p) }

// PoolETag changes whenever what operators define of the pool does, and not with what the
// leader writes into its record, such as a size that the autoscaler chose. It tells nothing of the user data.
func PoolETag(meta *inventory.Meta, p *inventory.Pool) string {
	spec := p.PoolSpec
	spec.Template = hashedTemplate(meta, spec.Template)
	desired := p.WithoutStop().Desired
	if p.DesiredBy == inventory.DesiredByAutoscaler {
		desired = -1
	}
	return hashJSON(struct {
		Spec    inventory.PoolSpec
		Desired int
		Remove  []string
		Import  []int64
		Created time.Time
	}{spec, desired, p.Remove, p.Import, p.Created})
}

// MessageETag changes whenever the message does.
func MessageETag(m proto.Message) string {
	data, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic("api: cannot encode message: " + err.Error())
	}
	return hash(data)
}

func hashJSON(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		panic("api: cannot encode record as JSON: " + err.Error())
	}
	return hash(data)
}

func hash(data []byte) string {
	return hexid.ShortSum(data, 8)
}

// Timestamp is nil for the zero time.
func Timestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

// StagedBackendToProto is nil for nil.
func StagedBackendToProto(s *inventory.StagedBackend) *pb.StagedBackend {
	return shown[pb.StagedBackend](s)
}
