package clusterservice

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestListShowsCertificateFiles(t *testing.T) {
	files := []inventory.CertificateFile{{Path: "/site.pem", Names: []string{"*.example.com"}, Ends: time.Now().Add(time.Hour)}}
	for want, second := range map[string][]inventory.CertificateFile{
		"/site.pem[nodes/a nodes/b] ": files, "/site.pem[nodes/a] [nodes/b] ": nil,
	} {
		st, got := inventory.NewState(), ""
		st.Nodes.Set("a", &inventory.Node{CertificateFiles: files})
		st.Nodes.Set("b", &inventory.Node{CertificateFiles: second})
		for _, c := range withCertificateFiles(st, &pb.SiteCertificate{Host: "www.example.com", Nodes: []string{"nodes/a", "nodes/b"}}, true) {
			got += fmt.Sprintf("%s%v ", c.File, c.Nodes)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
