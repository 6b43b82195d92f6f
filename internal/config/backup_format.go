package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// nodeSettingsKey is where an automatic backup has the part of doproxy.yml that all nodes share, as text.
const nodeSettingsKey = "node_settings"

// AddExported adds one response of an export. It reports false for an object that this version does not support.
func (o *Objects) AddExported(m *pb.ExportResponse) bool {
	switch {
	case m.GetPool() != nil:
		o.Pools = append(o.Pools, m.GetPool())
		o.addLock(m.GetPool().GetName(), m.GetPool().GetLock())
		o.addMaintenance(m.GetPool().GetName(), m.GetPool().GetManualMaintenance())
		o.addRouting(m.GetPool().GetName(), m.GetRouting())
	case m.GetSettings() != nil:
		o.Settings = m.GetSettings()
	case m.GetRecoveryData() != "":
		o.RecoveryData = m.GetRecoveryData()
	case m.GetAcmeAccount() != nil:
		o.Certificates = &pb.RestoreSiteCertificatesRequest{AcmeAccount: m.GetAcmeAccount()}
	case m.GetSiteCertificate() != nil && o.Certificates != nil:
		o.Certificates.SiteCertificates = append(o.Certificates.SiteCertificates, m.GetSiteCertificate())
	default:
		return false
	}
	return true
}

// HasSecrets reports whether the objects are a backup with secrets. One without has recovery data too, while droplets are open.
func (o *Objects) HasSecrets() bool {
	var data struct {
		LacksSecrets bool `json:"lacks_secrets"`
	}
	return json.Unmarshal([]byte(o.RecoveryData), &data) == nil && !data.LacksSecrets
}

// FormatBackup returns a backup file. body is the result of FormatProto for its pools and settings.
func (o *Objects) FormatBackup(cluster, uid string, now time.Time, body []byte) ([]byte, error) {
	header := fmt.Appendf(nil, `# Backup of doproxy's pools and settings.
# cluster: %[1]s
# uid: %[2]s
# time: %[3]s
# Restore it with: doproxy restore -f FILE
# If the store is permanently lost, first run: doproxy rebuild --from-cloud --uid %[2]s
%[6]sbackup:
  cluster: %[4]q
  uid: %[5]q
  time: %[3]q
`, cmp.Or(cluster, "-"), cmp.Or(uid, "-"), now.UTC().Format(time.RFC3339), cluster, uid, nodesComment(o.NodeAddresses))
	certificates, err := FormatCertificates(o.Certificates)
	states := slices.Concat(o.formatMaintenance(), o.formatLocks(), o.formatRouting())
	data := slices.Concat(header, body, states, certificates, FormatRecoveryData(o.RecoveryData))
	if o.NodeSettings != "" {
		data = append(data, nodeSettingsKey+": "+text(o.NodeSettings, indentation)+"\n"...)
	}
	return data, err
}

// HasLaunchedEtcd reports whether a backup's node settings say that `doproxy launch` installed etcd.
func HasLaunchedEtcd(nodeSettings string) bool {
	f, err := Decode(nodeSettingsKey, []byte(nodeSettings))
	return err == nil && f.Etcd.LaunchedAs != ""
}

// SharedOfBackup returns a backup's node settings for new load balancers. It omits the keys that name files, with a warning.
func SharedOfBackup(nodeSettings string) (*Shared, error) {
	f, err := Decode(nodeSettingsKey, []byte(nodeSettings))
	if err != nil {
		return nil, err
	}
	s := &Shared{DigitalOcean: f.DigitalOcean}
	for _, own := range f.ownFiles() {
		if own.value != "" {
			s.Warnings = append(s.Warnings, fmt.Sprintf("the backup lacks the file %s: copy it to each new node, and set %s there",
				show(own.value), own.key))
		}
	}
	f.HAProxy.Certificate, f.HAProxy.Template, f.MetricsCredentialsFile, f.API.TLS = "", "", "", nil
	f.Store, f.Etcd = "", Etcd{} // launch chooses the store of new load balancers
	s.rest = f.Shared()
	return s, nil
}
