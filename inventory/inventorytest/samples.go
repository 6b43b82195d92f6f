package inventorytest

import (
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Samples returns what writes a record of each kind, by the kind's Layout. The tests that
// go by inventory.Kinds need one for every kind. There is no lease.
func Samples(keys inventory.Keys) map[string]inventory.Op {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	write := func(r inventory.Record) inventory.Op { return inventory.Overwrite(keys, r, 0) }
	address := netip.MustParseAddr("203.0.113.7")
	return map[string]inventory.Op{
		"requests/~change-<id>": write(&inventory.Operation{ID: "c1", Node: "lb-1", Created: at}),
		"requests/~result-<id>": {Key: keys.OperationResult("c2"), Value: []byte(`{}`)},

		"meta":      write(&inventory.Meta{UID: "sample", Schema: inventory.Schema, Created: at}),
		"migration": {Key: keys.Migration(), Value: []byte(`{"uid":"sample","from":"etcd"}`)},
		"settings":  write(&inventory.Settings{Limits: inventory.Limits{Droplets: new(7)}}),
		"pools/<pool>": write(&inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: 3}, Desired: 2,
			NextOrdinal: 5}),
		"droplets/<pool>/<name>": write(&inventory.Droplet{Pool: "web", Name: "web-1", ID: 11, Phase: inventory.Serving, Created: at}),
		"nodes/<node>":           write(&inventory.Node{Name: "lb-1", HAProxy: "running", Started: at}),
		"members/<node>":         write(&inventory.Member{Name: "lb-1", Joined: at}),
		"ingress/ip/<address>":   write(&inventory.Assignment{Address: address, Node: "lb-1", Since: at, Reason: "it was there"}),
		"ingress/dns/<name>":     write(&inventory.DNSRecords{FQDN: "www.example.com", Domain: "example.com"}),
		"pause":                  write(&inventory.Pause{Since: at, Node: "lb-1", Reason: "maintenance"}),
		"confirms/<pool>":        write(&inventory.Confirm{Pool: "web", Names: []string{"web-1"}, Since: at}),
		"verify":                 write(&inventory.Verify{ID: "01JGJT0000000000000000000A", Time: at}),
		"report":                 write(&inventory.Report{Node: "lb-1", Verified: "01JGJT0000000000000000000A"}),
		"election/leader":        {Key: keys.Leader(), Value: []byte("lb-1")},
		"events/<ulid>": write(&inventory.Event{ID: "01JGJT0000000000000000000B", Time: at, Type: "node.joined",
			Message: "lb-1 joined"}),
		"requests/<id>":      {Key: keys.Request("r1"), Value: []byte(`{}`)},
		"ordinals/<prefix>":  {Key: keys.Ordinal("web"), Value: []byte(`{"pool":"web","next":9}`)},
		"backends":           {Key: keys.Backends()},
		"reload":             inventory.PutReload(keys, "01JGJT0000000000000000000C", "lb-1", at),
		"jobs/<pool>/<job>":  write(&inventory.JobHistory{Pool: "web", Job: "cleanup"}),
		"last-backup":        write(&inventory.LastBackup{URL: "https://s3.test/acme/backup.yml.age", Pools: 1}),
		"firewalls":          write(&inventory.FirewallStatus{Checks: []inventory.FirewallCheck{{Pool: "db", Digest: "5432"}}}),
		"secret-keys/<id>":   write(&inventory.SecretKey{ID: "ab12", Sealed: []byte{1}}),
		"recovery-keys/<id>": write(&inventory.RecoveryKey{ID: "ab12", Copies: map[string][]byte{"cd34": {2}}}),
		"cloud-token":        write(&inventory.CloudToken{Rotations: [][]byte{[]byte("encrypted")}}),
		"rolling-restart": write(&inventory.RollingRestart{Requested: at, Patience: inventory.Duration(time.Minute),
			Steps: []inventory.RestartStep{{Node: "lb-1", Agent: at, Version: "1.0.0"}}}),
		"load-balancers": write(&inventory.Machines{Cluster: "shop", ByName: map[string]inventory.Machine{
			"lb-1": {Name: "lb-1", Phase: inventory.MachineActive, Since: at, Droplet: 7, Size: "s-1vcpu-1gb", Image: "debian-13-x64"},
		}}),
		"samples/<node>": write(&inventory.Samples{Node: "lb-1", Pools: map[string]inventory.PoolSample{
			"web": {Time: at, Epoch: "1", Requests: 1200, Rate10: 40, Rate60: 38, InFlight: 3},
		}}),
		"autoscalers/<pool>": write(&inventory.Autoscaler{Pool: "web", Updated: at,
			Last: inventory.ScalingDecision{Time: at, Size: 2, Serving: 2, Wanted: 3, Desired: 3, Reason: "load"}}),
		"rollouts/<pool>": write(&inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: at, Started: at}),
		"generations/<pool>/<number>": write(&inventory.Generation{Pool: "web", Number: 2, Trigger: inventory.TriggerTemplate,
			Template: inventory.Template{Image: "debian-12-x64"}, Created: at}),

		"staged-backends/<pool>": write(&inventory.StagedBackend{Pool: "web", Former: inventory.Backend{Port: 8080}, Node: "lb-2", Since: at}),

		"upstreams/<pool>/<id>": write(&inventory.Upstream{Pool: "shop", ID: 7, Name: "app-1", Tag: "app", Phase: inventory.Serving, Since: at}),

		"delete-batches/<name>": write(&inventory.DeleteBatch{Name: "k3q7", IDs: []int64{11, 12}, Requested: at}),

		"audit/<node>":  write(&inventory.AuditHead{Node: "lb-1", Sequence: 42, Hash: "5f3c", Time: at}),
		"tokens/<name>": write(&inventory.Token{Name: "ci", Hash: "ab12", Role: inventory.RoleOperator, Pools: []string{"web"}, Created: at}),
		"authority":     write(&inventory.Authority{Certificates: [][]byte{{1}}, Key: []byte{2}, Created: at}),
		"certificates/<serial>": write(&inventory.Certificate{Serial: "0a", Hash: "ab12", Name: "alice", Role: inventory.RoleViewer,
			Created: at, Expires: at.Add(time.Hour)}),
		"acme": write(&inventory.ACMEAccount{Secret: []byte{1}, Key: []byte{2}, Thumbprint: "ab12", Created: at}),
		"site-certificates/<host>": write(&inventory.SiteCertificate{Name: "*.example.com", Chain: "PEM", Key: []byte{1}, Number: 1, First: 1,
			Issued: at, Starts: at, Ends: at.Add(time.Hour)}),
		"incidents/<id>":  write(&inventory.Incident{ID: "i1", Severity: "critical", Condition: inventory.Condition{Key: "outage/pool/web"}}),
		"webhooks/<name>": write(&inventory.WebhookProgress{Name: "ops", Last: "01JGJT0000000000000000000B"}),
	}
}
