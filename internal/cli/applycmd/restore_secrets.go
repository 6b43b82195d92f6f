package applycmd

import (
	"context"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// restoreBatch is the maximum number of certificates per RestoreSiteCertificates request.
const restoreBatch = 50

// restoreSecrets restores or validates a backup's secrets and prints the changes. It must run before settings and pools are applied,
// or the leader would order new certificates and might delete a protected droplet.
func restoreSecrets(s *session.Session, doc *session.Document, validate bool) (hasChanges bool, err error) {
	verb := "Restored "
	if validate {
		verb = "Would restore "
	}
	for _, send := range []func(*session.Session, *session.Document, bool) (string, error){sendRecoveryData, sendCertificates} {
		what, err := send(s, doc, validate)
		if err != nil {
			return false, err
		}
		if what != "" {
			hasChanges = true
			s.Print(verb + what + ".\n")
		}
	}
	return hasChanges, nil
}

// restoreWithdrawals sends a backup's recovery data again once its pools exist, because they keep the hashes of withdrawn credentials.
func restoreWithdrawals(s *session.Session, recoveryData string) error {
	if !strings.Contains(recoveryData, `"withdrawn":`) {
		return nil
	}
	_, err := sendRecoveryData(s, &session.Document{RecoveryData: recoveryData}, false)
	return err
}

// awaitCustomCertificates waits until the nodes serve a backup's custom certificates, and fails if HAProxy rejects one.
func awaitCustomCertificates(s *session.Session, doc *session.Document) error {
	isInBackup := map[string]bool{}
	for _, c := range doc.Certificates.GetSiteCertificates() {
		if inventory.IsCustomDirectory(c.GetDirectory()) {
			isInBackup[c.GetHost()] = true
		}
	}
	if len(isInBackup) == 0 {
		return nil
	}
	res, err := s.ListSiteCertificates(s.Ctx, &doproxyv1.ListSiteCertificatesRequest{})
	for _, c := range res.GetCertificates() {
		if err == nil && isInBackup[c.GetHost()] && c.GetCustom() && c.GetExpireTime().AsTime().After(s.Options.Now()) {
			_, err = progress.Follow(s, "siteCertificates."+c.GetHost(), "check it with `doproxy https`")
		}
	}
	return err
}

// sendRecoveryData is sendCertificates for secret keys, tokens, client certificates and protected droplets.
func sendRecoveryData(s *session.Session, doc *session.Document, validate bool) (string, error) {
	var res *doproxyv1.RestoreRecoveryDataResponse
	if doc.RecoveryData == "" {
		return "", nil
	}
	err := s.Try(s.Ctx, client.Changing, func(ctx context.Context, _ func()) (err error) {
		res, err = s.RestoreRecoveryData(ctx, &doproxyv1.RestoreRecoveryDataRequest{Secret: doc.RecoveryData, ValidateOnly: validate})
		return err
	})
	var restored []string
	if res.GetSecretKeysRestored() {
		restored = []string{"the key of the pools' secrets"}
	}
	if res = output.Sanitized(res); err != nil || !res.GetRestored() {
		if !validate || restored == nil {
			doc.RecoveryData = "" // the hash key was not restored
		}
		return strings.Join(restored, ""), err
	}
	if missing := res.GetMissingDroplets(); len(missing) > 0 && !validate {
		s.Warnf("the cluster does not have these protected droplets: %s. If they appear, run `doproxy droplet protect`",
			strings.Join(missing, ", "))
	}
	named := func(names []string, one, many string) string {
		if len(names) == 0 {
			return "no " + many
		}
		return prose.CountAs(len(names), one, many) + " (" + output.ShortList(names) + ")"
	}
	if doc.HasSecrets() {
		restored = append(restored, named(res.GetTokens(), "API token", "API tokens"),
			named(res.GetClientCertificates(), "client certificate", "client certificates"))
	} else if len(res.GetProtectedDroplets()) == 0 { // a repeated restore
		return "", nil
	}
	return view.List(append(restored, named(res.GetProtectedDroplets(), "protected droplet", "protected droplets"))), nil
}

// sendCertificates restores or validates a backup's certificates, and describes the changes, if any.
func sendCertificates(s *session.Session, doc *session.Document, validate bool) (string, error) {
	all := doc.Certificates
	if all == nil {
		return "", nil
	}
	batches := slices.Collect(slices.Chunk(all.GetSiteCertificates(), restoreBatch))
	if len(batches) == 0 {
		batches = append(batches, nil)
	}
	var hosts, what []string
	for _, batch := range batches {
		var res *doproxyv1.RestoreSiteCertificatesResponse
		err := s.Try(s.Ctx, client.Changing, func(ctx context.Context, _ func()) (err error) {
			res, err = s.RestoreSiteCertificates(ctx,
				&doproxyv1.RestoreSiteCertificatesRequest{AcmeAccount: all.GetAcmeAccount(), SiteCertificates: batch, ValidateOnly: validate})
			return err
		})
		if err != nil {
			return "", err
		}
		if hosts = append(hosts, res.GetRestoredHosts()...); res.GetAcmeAccountRestored() {
			what = []string{"the ACME account"}
		}
	}
	if len(hosts) > 0 {
		what = append(what, prose.CountAs(len(hosts), "certificate", "certificates")+" ("+output.ShortList(hosts)+")")
	}
	return strings.Join(what, " and "), nil
}
