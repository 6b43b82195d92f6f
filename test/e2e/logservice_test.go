package e2e

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

const logToken = "token-of-the-log-service"

// logService is a syslog server with TLS on the machines' network. It keeps the lines that have its token.
type logService struct {
	e *example

	mu    sync.Mutex
	lines strings.Builder
}

// startLogService also writes the scripts of examples/logs, with its address, beside the pool file.
func startLogService(e *example) *logService {
	const name, ca = "db.example.com", "/etc/ssl/certs/logs.pem"
	certificate, key := e.home+"/logs.pem", e.home+"/logs.key"
	e.hub.Run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN="+name,
		"-addext", "subjectAltName=DNS:"+name, "-out", certificate, "-keyout", key)
	e.hub.AddFile(ca, string(e.read(certificate)))
	addresses := strings.NewReplacer("logs.example.com", name, "/etc/ssl/certs/ca-certificates.crt", ca)
	for _, script := range []string{"setup.sh", "shutdown.sh"} {
		e.write(script, addresses.Replace(string(e.read("../../examples/logs/"+script))))
	}

	pair, err := tls.LoadX509KeyPair(certificate, key)
	e.check(err)
	listener, err := e.hub.Listen(e.t.Context(), "tcp4", machine.HubAddress.String()+":6514")
	e.check(err)
	e.t.Cleanup(func() { _ = listener.Close() })
	s := &logService{e: e}
	go s.accept(tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}))
	return s
}

func (s *logService) accept(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go s.receive(conn)
	}
}

func (s *logService) receive(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if strings.Contains(lines.Text(), logToken) {
			s.mu.Lock()
			s.lines.WriteString(lines.Text() + "\n")
			s.mu.Unlock()
		}
	}
}

// await waits until a text has arrived.
func (s *logService) await(text string) {
	s.e.t.Helper()
	eventually(s.e.t, "the log service has "+text, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !strings.Contains(s.lines.String(), text) {
			return errors.New("it is missing")
		}
		return nil
	})
}
