package node

import (
	"fmt"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// maxFileNames bounds the names of certificate files in a node's report, which is written often.
const maxFileNames = 200

// reportedFiles returns the certificate files that fit into a report.
func reportedFiles(s haproxy.Status) (files []inventory.CertificateFile) {
	if s.Certificates == nil {
		return nil
	}
	room := maxFileNames
	for _, f := range s.Certificates.Files {
		if f.Names = f.Names[:min(len(f.Names), room)]; len(f.Names) > 0 {
			files, room = append(files, f), room-len(f.Names)
		}
	}
	return files
}

// incompleteChains returns a condition for each certificate file that lacks its intermediate certificate.
func incompleteChains(node string, s haproxy.Status) (all []inventory.Condition) {
	for _, f := range reportedFiles(s) {
		if f.LacksIssuer && len(all) < maxCertificateErrors {
			all = append(all, inventory.Condition{
				Key: string(condition.CertificateChainIncomplete) + " " + f.Path, Type: condition.CertificateChainIncomplete,
				Node: node, Since: timing.Stamp(s.Since),
				Message: fmt.Sprintf("%s on %s lacks the intermediate certificate %q: clients that do not have it reject the connection",
					f.Path, node, f.Issuer),
				Fix: "append the issuer's certificate to the file; with certbot, use fullchain.pem instead of cert.pem",
			})
		}
	}
	return all
}
