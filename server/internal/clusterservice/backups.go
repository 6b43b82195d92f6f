package clusterservice

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ExportComplete exports a state with its secrets. Unlike Export, it fails instead of omitting a key that it cannot decrypt.
func (s *Service) ExportComplete(ctx context.Context, st *inventory.State) ([]*pb.ExportResponse, error) {
	for _, p := range st.SortedPools() {
		if _, err := s.Editor.Secrets.Open(ctx, st, p.Name, release.AsServing(st, p).Template.Container); err != nil {
			return nil, err
		}
	}
	all, err := s.exportState(ctx, st, &pb.ExportRequest{Secrets: true, SiteCertificates: true, RecoveryData: true})
	if err != nil {
		return nil, err
	}
	hasHost := map[string]bool{}
	for _, m := range all {
		hasHost[m.GetSiteCertificate().GetHost()] = true
	}
	for c := range st.SiteCertificates.Values() {
		if st.Settings.Ingress.HTTPS != nil && c.IsValid(time.Now()) && !hasHost[c.Name] {
			return nil, fmt.Errorf("cannot decrypt the key of the certificate for %s", c.Name)
		}
	}
	for key := range st.Unreadable {
		if kind, _ := inventory.ParseKey(key); kind != nil && kind.IsBackedUp {
			return nil, fmt.Errorf("the record %s cannot be read", key)
		}
	}
	return all, nil
}

func backupStatus(st *inventory.State) *pb.BackupStatus {
	m := &pb.BackupStatus{Enabled: st.Settings.Backups.IsEnabled()}
	if last := st.LastBackup; last != nil {
		m.Url, m.CreateTime = last.URL, api.Timestamp(last.Time)
	}
	return m
}
