package server_test

import (
	"strings"
	"testing"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestCustomCertificateKeyIsNotLogged(t *testing.T) {
	c := newCluster(t, 1)
	c.trail.take()
	const key = "c2VjcmV0IGtleQ"
	_, err := pb.NewCustomCertificateServiceClient(c.nodes[0].conn).AddCustomCertificate(t.Context(),
		&pb.AddCustomCertificateRequest{Chain: key, PrivateKey: key})
	if got := c.trail.take(); err == nil || len(got) == 0 || strings.Contains(string(got[0].Request)+err.Error(), key) {
		t.Errorf("error %v, audit log %+v", err, got)
	}
}
