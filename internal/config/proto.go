package config

import (
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Objects is a Document in the form that the API takes.
type Objects struct {
	// Pools have no desired if the file does not say how many droplets they are to have.
	Pools []*pb.Pool
	// Settings are nil if the file has none. What it does not have of them is nil.
	Settings *pb.Settings
	// TurnedOff has the safeguards that the file writes with their off value, by resource name.
	TurnedOff map[string][]string
	// Warnings are for the operator to read; nothing is broken.
	Warnings []string
	// Backup is nil for a file that is no backup.
	Backup *Backup
	// Certificates are nil unless the file is a backup with secrets of a cluster with HTTPS.
	Certificates *pb.RestoreSiteCertificatesRequest
	// RecoveryData is empty unless the file is a backup with secrets, or with open droplets.
	RecoveryData string
	// Maintenance has the manual maintenance of a backup's pools, by resource name.
	Maintenance map[string]*pb.ManualMaintenance
	// Locks has the locks of a backup's pools, by resource name.
	Locks map[string]*pb.PoolLock
	// Routing has the shifts and waiting redirects of a backup's pools, by resource name.
	Routing map[string]*pb.RoutingBackup
	// NodeSettings is empty unless the file is an automatic backup.
	NodeSettings string
	// NodeAddresses are for FormatBackup, and come back as Backup.Nodes.
	NodeAddresses []string
	// Sources has what the file sets of each pool, by resource ID.
	Sources Sources
}

// Locate returns "file:line" for a pool's field as Apply names it, such as "pools/web.backend.port". It is empty for other fields.
func (o *Objects) Locate(field string) string {
	field, isPool := strings.CutPrefix(field, "pools/")
	pool, path, _ := strings.Cut(field, ".")
	s, isKnown := o.Sources[pool]
	if !isPool || !isKnown {
		return ""
	}
	return fmt.Sprintf("%s:%d", s.document.file, s.document.line(join(s.key, api.FilePath(path))))
}

// ParseProto is ParseDocument in the form that the API takes. A container may omit its image.
func ParseProto(file string, data []byte) (*Objects, error) {
	w := workstation()
	w.mayOmitImage = true
	sources := Sources{}
	d, err := parseWithSources(file, data, w, sources)
	if err != nil {
		return nil, err
	}
	o := &Objects{Warnings: d.Warnings, Backup: d.Backup, Certificates: d.certificates.request(), RecoveryData: d.recoveryData}
	o.Sources, o.NodeSettings = sources, d.nodeSettings
	for _, m := range d.maintenance {
		o.addMaintenance(api.PoolName(m.Pool), m.toProto())
	}
	for _, l := range d.locks {
		o.addLock(api.PoolName(l.Pool), l.toProto())
	}
	for _, r := range d.routing {
		o.addRouting(api.PoolName(r.Pool), r.toProto())
	}
	for i := range d.Pools {
		o.Pools = append(o.Pools, sources.Message(&d.Pools[i]))
		o.addTurnedOff(api.PoolName(d.Pools[i].Name), sources.TurnedOff(&d.Pools[i]))
	}
	if d.Settings != nil {
		o.Settings = api.SettingsToProto(nil, d.Settings, true)
		o.Settings.Etag = ""
		if !d.HasLimits {
			o.Settings.Limits = nil
		}
		if !d.HasIngress {
			o.Settings.Ingress = nil
		}
		o.addTurnedOff(api.SettingsName, sources.turnedOffSettings(d.Settings))
		if d.ClearsReservedIPs {
			o.Settings.Ingress.ClearReservedIps = true
		}
	}
	return o, nil
}

func (o *Objects) addTurnedOff(name string, fields []string) {
	if len(fields) == 0 {
		return
	}
	if o.TurnedOff == nil {
		o.TurnedOff = map[string][]string{}
	}
	o.TurnedOff[name] = fields
}

// FormatProto is FormatDocument for what the API returns. settings may be nil.
func FormatProto(pools []*pb.Pool, settings *pb.Settings, header string) ([]byte, error) {
	list := make([]Pool, len(pools))
	for i, m := range pools {
		list[i] = Pool{PoolSpec: api.SpecFromProto(m), Desired: int(m.GetDesired()), DesiredSet: m.Desired != nil}
	}
	var s *inventory.Settings
	if settings != nil {
		s = new(api.SettingsFromProto(settings))
	}
	return FormatDocument(list, s, header)
}
