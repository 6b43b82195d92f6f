package applycmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// omittedSecrets names what a restore needs, and a backup without --secrets lacks.
func omittedSecrets(s *session.Session, doc *session.Document) (names []string) {
	for _, p := range doc.Pools {
		if len(secretFields(api.SpecFromProto(p))) > 0 {
			names = append(names, "the secrets of pool "+output.Sanitize(output.PoolID(p.GetName())))
		}
	}

	sections := lists.Map(slices.Collect(maps.Keys(secretFields(api.SettingsFromProto(doc.Settings)))), sectionOf)
	for _, section := range lists.Set(sections) {
		names = append(names, "the secrets in "+section)
	}

	if doc.Settings.GetIngress().GetHttps() != nil && mayHaveCustomCertificates(s) { // a CA issues the others again
		names = append(names, "the certificates from `doproxy https add`")
	}
	return names
}

// secretFields returns the text of each secret in a pool or the settings, by the path of its field.
func secretFields[T interface {
	WithSecrets(replace func(field, text string) string) T
}](holder T) map[string]string {
	found := map[string]string{}
	holder.WithSecrets(func(field, text string) string {
		if text != "" {
			found[field] = text
		}
		return text
	})
	return found
}

// sectionOf returns the top-level key of a field's path.
func sectionOf(field string) string {
	section, _, _ := strings.Cut(field, ".")
	return section
}

func mayHaveCustomCertificates(s *session.Session) bool {
	res, err := s.ListSiteCertificates(s.Ctx, &doproxyv1.ListSiteCertificatesRequest{})
	return err != nil || slices.ContainsFunc(res.GetCertificates(), (*doproxyv1.SiteCertificate).GetCustom)
}

// backupFaults describes what is wrong with a backup because of the state of the cluster.
func backupFaults(doc *session.Document, hasSecrets bool) (faults []string) {
	lacksCertificates := doc.Settings.GetIngress().GetHttps() != nil && doc.Certificates == nil
	if hasSecrets && lacksCertificates {
		faults = append(faults, "the backup lacks the certificates of ingress.https, because the node cannot decrypt their keys now")
	}
	for _, p := range doc.Pools {
		name := output.Sanitize(output.PoolID(p.GetName()))
		if lacksKey(doc, p.GetTemplate().GetContainer()) {
			faults = append(faults, "the backup lacks the key of pool "+name+"'s secrets")
		}
		if p.GetStartFailure() != nil {
			faults = append(faults, "the backup has a release that fails in pool "+name)
		}
	}
	return faults
}

// lacksKey reports whether a container, which may be nil, has a secret that the backup's keys cannot decrypt.
func lacksKey(doc *session.Document, c *doproxyv1.Container) bool {
	values := append(slices.Collect(maps.Values(c.GetSecrets())), c.GetRegistry().GetPassword())
	return slices.ContainsFunc(values, func(value string) bool {
		id, _ := inventory.ParseEncrypted(value)
		return !strings.Contains(doc.RecoveryData, id)
	})
}
