package clusterservice

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// certificateFileNames returns the names that nodes serve from haproxy.certificate.
func certificateFileNames(st *inventory.State) (names []string) {
	for n := range st.Nodes.Values() {
		for _, f := range n.CertificateFiles {
			names = append(names, f.Names...)
		}
	}
	return names
}

// withCertificateFiles returns what clients of a host are served: an entry for each distinct file, and the entry of ingress.https unless
// files take its place on every node. isManaged says whether ingress.https has the host at all.
func withCertificateFiles(st *inventory.State, managed *pb.SiteCertificate, isManaged bool) (all []*pb.SiteCertificate) {
	isUsed := st.Nodes.Len() == 0
	for _, name := range slices.Sorted(st.Nodes.Keys()) {
		f, node := hostcert.FileOf(st.Nodes.Get(name).CertificateFiles, managed.Host, time.Now()), api.NodeName(name)
		if f == nil {
			isUsed = true
			continue
		}
		managed.Nodes = slices.DeleteFunc(managed.Nodes, func(other string) bool { return other == node })
		i := slices.IndexFunc(all, func(m *pb.SiteCertificate) bool { return m.File == f.Path && m.ExpireTime.AsTime().Equal(f.Ends) })
		if i < 0 {
			i, all = len(all), append(all, &pb.SiteCertificate{Host: managed.Host, File: f.Path, Authority: f.Issuer,
				IssueTime: api.Timestamp(f.Starts), ExpireTime: api.Timestamp(f.Ends), Served: managed.Served})
		}
		all[i].Nodes = append(all[i].Nodes, node)
		isUsed = isUsed || time.Now().After(f.Ends)
	}
	if isManaged && (isUsed || managed.Reason != "") {
		all = append(all, managed)
	}
	return all
}
