package e2e

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// This file is a client without credentials that means harm: a process of its own,
// which is this test program started with attackVariable set.

const attackVariable = "DOPROXY_E2E_ATTACK"

func TestMain(m *testing.M) {
	if order := os.Getenv(attackVariable); order != "" {
		os.Exit(attackMain(order))
	}
	os.Unsetenv("GOGC") // make sets it for the compiler, and an agent would obey

	var err error
	if simulatorAddress, err = readSimulatorAddress(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// attack is what one attacker does: count steps, so many a second, and then it
// holds what it has until its standard input ends.
type attack struct {
	name   string
	rate   int // steps a second
	count  int // steps
	target func(node) string
	// step does one step, with what the steps before left.
	step func(a *attacker, i int) error
}

func apiOf(n node) string    { return n.GRPC }
func healthOf(n node) string { return strings.TrimPrefix(n.Health, "http://") }

// raftOf is the node's port of the integrated store.
func raftOf(n node) string {
	host, _, _ := net.SplitHostPort(n.GRPC)
	return net.JoinHostPort(host, "7477")
}

// tokenVariable is the environment variable with the token that an attacker has: one without cannot do much.
const tokenVariable = "DOPROXY_API_TOKEN"

// start runs the attack in a process of its own. stop ends that one; it returns
// what it printed.
func (a attack) start(t *testing.T, n node, token string) (stop func() string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), attackVariable+"="+a.name+"@"+a.target(n), tokenVariable+"="+token)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	hold, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	return func() string {
		hold.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the attacker ended with %v", err)
		}
		return out.String()
	}
}

func attackMain(order string) int {
	name, address, _ := strings.Cut(order, "@")
	for _, a := range attacks {
		if a.name != name {
			continue
		}
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			os.Exit(0)
		}()
		run := &attacker{address: address}
		refused := 0
		for i, tick := 0, time.Tick(time.Second/time.Duration(a.rate)); i < a.count; i++ {
			<-tick
			if err := a.step(run, i); err != nil {
				if refused++; refused < 4 {
					fmt.Println(err)
				}
				run.last = nil
			}
		}
		fmt.Printf("%d steps, %d of them refused\n", a.count, refused)
		select {}
	}
	return 2
}

// attacker is the process's state.
type attacker struct {
	address string
	last    *stranger
	all     []net.Conn // so that nothing is closed
	api     pb.PoolServiceClient
}

// stranger is a client of HTTP/2 that keeps to no rule of courtesy.
type stranger struct {
	net.Conn
	framer *http2.Framer
	next   uint32 // id of the next stream
	block  bytes.Buffer
	hpack  *hpack.Encoder
	mu     sync.Mutex // held while a frame is written
}

// dial opens a connection and holds it.
func (a *attacker) dial() (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", a.address, time.Second)
	if err == nil {
		a.all = append(a.all, conn)
	}
	return conn, err
}

// dialHTTP2 begins to speak HTTP/2. window is how much of each answer it takes.
func (a *attacker) dialHTTP2(raft bool, window uint32) (*stranger, error) {
	conn, err := a.dial()
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	if raft { // it speaks of joining, which takes no certificate
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		if _, err := conn.Write([]byte("j")); err != nil {
			return nil, err
		}
	}
	s := &stranger{Conn: conn, framer: http2.NewFramer(conn, conn), next: 1}
	s.hpack = hpack.NewEncoder(&s.block)
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		return nil, err
	}
	if err := s.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: window}); err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{})
	go s.readAll()
	a.last = s
	return s, nil
}

// readAll answers settings and pings, and drops everything else.
func (s *stranger) readAll() {
	for {
		frame, err := s.framer.ReadFrame()
		if err != nil {
			s.Close()
			return
		}
		if ping, ok := frame.(*http2.PingFrame); ok && !ping.IsAck() {
			s.mu.Lock()
			_ = s.framer.WritePing(true, ping.Data)
			s.mu.Unlock()
		}
	}
}

// call begins a call with size bytes of further headers and returns its stream.
func (s *stranger) call(method string, size int) (uint32, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.block.Reset()
	for _, f := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", method}, {":authority", "localhost"}, {"content-type", "application/grpc"}, {"te", "trailers"},
		{"authorization", "Bearer " + os.Getenv(tokenVariable)}} {
		_ = s.hpack.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
	}
	for i := 0; size > 0; i++ {
		n := min(size, 60_000)
		_ = s.hpack.WriteField(hpack.HeaderField{Name: "x-" + strconv.Itoa(i), Value: strings.Repeat("~", n), Sensitive: true})
		size -= n
	}
	id := s.next
	s.next += 2
	_ = s.SetWriteDeadline(time.Now().Add(time.Second))
	const most = 16 << 10
	block := s.block.Bytes()
	first := block[:min(len(block), most)]
	block = block[len(first):]
	err := s.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: first, EndHeaders: len(block) == 0})
	for err == nil && len(block) > 0 {
		part := block[:min(len(block), most)]
		block = block[len(part):]
		err = s.framer.WriteContinuation(id, len(block) == 0, part)
	}
	return id, err
}

// send writes a message of so many bytes, of which it says that more will come.
func (s *stranger) send(id uint32, sent, announced int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := make([]byte, 5+sent)
	binary.BigEndian.PutUint32(data[1:], uint32(announced))
	for len(data) > 0 {
		part := data[:min(len(data), 16<<10)]
		data = data[len(part):]
		if err := s.framer.WriteData(id, len(data) == 0 && sent == announced, part); err != nil {
			return err
		}
	}
	return nil
}

func (s *stranger) reset(id uint32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.framer.WriteRSTStream(id, http2.ErrCodeCancel)
}

// onOne does a step on one connection for as long as that lasts, and on another
// after every so many.
func onOne(a *attacker, i, every int, raft bool, window uint32) (*stranger, error) {
	if a.last != nil && i%every != 0 {
		return a.last, nil
	}
	return a.dialHTTP2(raft, window)
}

const (
	listDroplets = "/doproxy.v1.DropletService/ListDroplets"
	updatePool   = "/doproxy.v1.PoolService/UpdatePool"
	joinStore    = "/doproxy.store.v1.JoinService/Join"
)

// calls is a step that begins a call on a connection which it takes so many times,
// and sends its request, of which more is announced than comes if it is large.
func calls(method string, each int, window uint32, headers, body int) func(*attacker, int) error {
	return func(a *attacker, i int) error {
		s, err := onOne(a, i, each, method == joinStore, window)
		if err != nil {
			return err
		}
		id, err := s.call(method, headers)
		if err == nil && headers == 0 {
			err = s.send(id, body, body+min(body, 100))
		}
		return err
	}
}

var attacks = []attack{
	{"large headers", 100, 300, apiOf, calls(listDroplets, 20, 0, 1<<20, 0)},
	{"large headers at the store", 100, 300, raftOf, calls(joinStore, 20, 0, 1<<20, 0)},
	{"large requests that never end", 50, 150, apiOf, calls(updatePool, 20, 0, 0, 4<<20-1000)},
	{"answers that nobody reads, on many", 3000, 10_000, apiOf, calls(listDroplets, 100, 0, 0, 0)},
	{"calls that are taken back at once", 3000, 10_000, apiOf, func(a *attacker, i int) error {
		s, err := onOne(a, i, 10_000, false, 1<<30)
		if err != nil {
			return err
		}
		id, err := s.call(listDroplets, 0)
		if err == nil {
			err = s.send(id, 0, 0)
		}
		if err == nil {
			err = s.reset(id)
		}
		return err
	}},
	{"silent connections to the API", 500, 1500, apiOf, silent},
	{"silent connections to the store", 500, 1500, raftOf, silent},
	{"silent connections to the health port", 500, 1500, healthOf, silent},
	{"pools with large user data", 60, 300, apiOf, func(a *attacker, i int) error {
		if a.api == nil {
			conn, err := grpc.NewClient(a.address, grpc.WithTransportCredentials(insecure.NewCredentials()),
				grpc.WithPerRPCCredentials(callToken(os.Getenv(tokenVariable))))
			if err != nil {
				return err
			}
			a.api = pb.NewPoolServiceClient(conn)
		}
		name := fmt.Sprint("evil-", i)
		_, err := a.api.UpdatePool(context.Background(), &pb.UpdatePoolRequest{AllowMissing: true, Pool: &pb.Pool{
			Name: "pools/" + name, HostnamePrefix: name, Desired: new(int32), Max: 1, Backend: &pb.Backend{Hosts: []string{name}},
			Template: &pb.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64", UserData: strings.Repeat("x", 64<<10)},
		}})
		return err
	}},
}

func silent(a *attacker, _ int) error {
	_, err := a.dial()
	return err
}
