package web_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/testutil/need"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// tab controls Chromium through its DevTools protocol, which can make a window as narrow as a phone and move a real pointer.
type tab struct {
	t             *testing.T
	in            *os.File
	out           *bufio.Reader
	calls         int
	session, base string
}

type object = map[string]any

// openTab starts a browser, and logs in to a site.
func openTab(t *testing.T, s *site) *tab {
	t.Helper()
	need.FullTier(t, "a browser")
	browser := need.Installed(t, "chromium")
	server := httptest.NewServer(s.mux)
	t.Cleanup(server.Close)

	commands, in := pipe(t)
	out, responses := pipe(t)
	cmd := exec.Command(browser, append(browserFlags(t), "--remote-debugging-pipe")...)
	cmd.ExtraFiles = []*os.File{commands, responses}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = in.Close() // the browser exits when its pipe closes
		defer time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
		_ = cmd.Wait()
	})
	if err := out.SetReadDeadline(time.Now().Add(10 * time.Minute)); err != nil {
		t.Fatal(err)
	}

	b := &tab{t: t, in: in, out: bufio.NewReader(out)}
	target := b.call("Target.createTarget", object{"url": server.URL + "/login?code=code"})["targetId"]
	b.session = fmt.Sprint(b.call("Target.attachToTarget", object{"targetId": target, "flatten": true})["sessionId"])
	b.await(`document.readyState === 'complete' && 'live' in document.body.dataset`)
	b.base = b.eval("document.baseURI")
	return b
}

func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	return r, w
}

// call returns a method's result, which is nil after an error such as that of a page that has just been left.
func (b *tab) call(method string, params object) object {
	b.t.Helper()
	b.calls++
	request := object{"id": b.calls, "method": method, "params": params}
	if b.session != "" {
		request["sessionId"] = b.session
	}
	data, _ := json.Marshal(request)
	if _, err := b.in.Write(append(data, 0)); err != nil {
		b.t.Fatal(err)
	}
	for {
		var response struct {
			ID     int
			Result object
		}
		data, err := b.out.ReadBytes(0)
		if err != nil {
			b.t.Fatalf("%s: %v", method, err)
		}
		if json.Unmarshal(data[:len(data)-1], &response) == nil && response.ID == b.calls {
			return response.Result
		}
	}
}

// eval returns the value of a script as text, or its exception.
func (b *tab) eval(script string) string {
	result, _ := b.call("Runtime.evaluate", object{"expression": script, "returnByValue": true})["result"].(object)
	if exception, ok := result["description"]; ok && result["subtype"] == "error" {
		return fmt.Sprint(exception)
	}
	return fmt.Sprint(result["value"])
}

func (b *tab) await(condition string) {
	b.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); b.eval(condition) != "true"; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("%s: got %s, want true", condition, b.eval(condition))
		}
	}
}

func (b *tab) visit(path string, width int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 844, "deviceScaleFactor": 1, "mobile": false})
	b.eval("window.isOld = true")
	b.call("Page.navigate", object{"url": b.base + path})
	b.await(`!window.isOld && document.readyState === 'complete'`)
}

// layoutFaults is a script that lists what does not fit: numbers and addresses on several lines, and values that cannot be seen.
const layoutFaults = `(() => {
	const faults = [];
	const page = document.documentElement;
	if (page.scrollWidth > page.clientWidth) faults.push('the page is ' + page.scrollWidth + ' pixels wide');

	for (const cell of document.querySelectorAll('td:not(.empty)')) {
		const box = cell.getBoundingClientRect(), frame = cell.closest('.table').getBoundingClientRect();
		const head = cell.closest('table').rows[0].cells[cell.cellIndex];
		const isStacked = !head.checkVisibility();
		const isNamed = !isStacked || cell.cellIndex === 0 || cell.matches('.state, .action, .log td') ||
			getComputedStyle(cell, '::before').content.includes(head.textContent);
		if (!box.width || box.right > frame.right + 1 || cell.scrollWidth > cell.clientWidth + 1) faults.push('hidden: ' + head.textContent);
		if (!isNamed) faults.push('without a label: ' + head.textContent);
		if (isStacked && innerWidth >= 1280) faults.push('stacked in a wide window: ' + head.textContent);
	}

	for (const block of document.querySelectorAll('td, dd, .findings, .verdict, .markers')) {
		const texts = document.createTreeWalker(block, NodeFilter.SHOW_TEXT);
		while (texts.nextNode()) {
			for (const word of texts.currentNode.data.matchAll(/\S*\d\S*/g)) {
				const range = new Range();
				range.setStart(texts.currentNode, word.index);
				range.setEnd(texts.currentNode, word.index + word[0].length);
				const lines = new Set([...range.getClientRects()].map((r) => Math.round(r.top)));
				if (lines.size > 1) faults.push('broken: ' + word[0]);
			}
		}
	}
	return [...new Set(faults)].join('\n');
})()`

// newIncidentSite has an outage, and values as long as those of a real cluster.
func newIncidentSite(t *testing.T) consoleSite {
	s := newConsoleSite(t)
	s.stopApplication()
	for i := range 3 {
		name, address := fmt.Sprint("nodes/lb-", i+1), fmt.Sprint("203.113.255.10", i)
		s.status.Nodes = append(s.status.Nodes, &pb.Node{Name: name, Leader: i == 0, Haproxy: "running", HaproxyVersion: "3.0.11-1+deb13u1",
			Version: "v1.12.0-rc.1", Region: "nyc3", StartTime: s.ago(time.Hour), AppliedRevision: 1234567, Reloads: 12,
			Addresses: []string{"http://" + address + ":8080", "https://" + address + ":8443"}, ReservedIps: []string{"reservedIps/198.51.100.200"}})
		s.status.DnsRecords = append(s.status.DnsRecords, &pb.DnsRecord{Fqdn: "www.example.com", Address: address, Node: name})
	}
	s.status.ReservedIps = []*pb.ReservedIp{{Address: "198.51.100.200", Node: "nodes/lb-1", PreviousNode: "nodes/lb-2", Reason: "lb-2 is drained"}}
	s.status.Events = []*pb.Event{{Id: "1", Time: s.ago(time.Minute), Type: "pool.applied", Pool: "pools/web",
		Message: "image registry.example.com/shop:v2 → registry.example.com/shop:v3 on web-10, web-11 and web-12 at 10.108.100.200:8080"}}
	s.api.answers["ListEvents"] = &pb.ListEventsResponse{Events: s.status.GetEvents()}
	s.api.answers["ListSiteCertificates"] = &pb.ListSiteCertificatesResponse{
		Certificates: []*pb.SiteCertificate{{Host: "shop-2.example.com", ExpireTime: s.ago(-900 * time.Hour)}}}
	s.api.answers["ListJobs"] = &pb.ListJobsResponse{Jobs: []*pb.JobStatus{{Name: "cleanup"}}}
	s.api.answers["GetAccessLog"] = &pb.GetAccessLogResponse{
		Entries: []*pb.AccessLogEntry{{Time: s.ago(0), Status: 502, Method: "GET", Host: "a.test", Path: "/" + strings.Repeat("x", 700)}}}
	s.addTraffic()
	return s
}

//test:tier full (a browser)
func TestLayout(t *testing.T) {
	b := openTab(t, newIncidentSite(t).site)
	for _, width := range []int{390, 1280, 1920} {
		for _, path := range []string{"", "pools", "pools/web", "pools/web/logs", "balancers", "events"} {
			b.visit(path, width)
			if got := b.eval(layoutFaults); got != "" {
				t.Errorf("/%s at %d pixels: got these faults, want none:\n%s", path, width, got)
			}
		}
	}

	b.visit("pools/web", 390)
	if got := b.eval(`document.querySelector('.lines').getBoundingClientRect().top < innerHeight - 50`); got != "true" {
		t.Errorf("a failing pool's log is on a phone's first screen: got %s, want true", got)
	}

	// A refresh keeps a table stacked.
	b.visit("balancers", 390)
	b.eval(`document.querySelector('h1').textContent = 'stale'`)
	b.await(`document.querySelector('h1').textContent !== 'stale'`)
	if got := b.eval(layoutFaults); got != "" {
		t.Errorf("after a refresh: got these faults, want none:\n%s", got)
	}

	// The script finds the faults that it is meant to find.
	for style, want := range map[string]string{"display: none": "hidden: Listens on", "width: 3em": "broken: http://203.113.255.100:8080"} {
		b.visit("balancers", 390)
		wantText(t, b.eval(`document.querySelector('[data-label="Listens on"]').style.cssText = '`+style+`';`+layoutFaults), want)
	}
}

//test:tier full (a browser)
func TestChartValuesOnHover(t *testing.T) {
	b := openTab(t, newIncidentSite(t).site)
	b.visit("", 1280)
	var at object
	center := b.eval(`{
		const box = document.querySelectorAll('.plot')[1].getBoundingClientRect();
		JSON.stringify({type: 'mouseMoved', x: box.x + box.width / 2, y: box.y + box.height / 2});
	}`)
	if err := json.Unmarshal([]byte(center), &at); err != nil {
		t.Fatalf("%s: %v", center, err)
	}
	b.call("Input.dispatchMouseEvent", at)
	b.await(`!document.getElementById('tip').hidden`)

	got := b.eval(`[...document.querySelectorAll('#tip p')].map((p) => p.innerText.replace(/^\d+:\d+:\d+ /, '').replace('\n', ' ')).join('\n')`)
	want := "4xx app 12\n4xx LB 11\n5xx app 456\n5xx LB 253\nweb: automatic rollback to generation 4"
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the tooltip (-want +got):\n%s", diff)
	}
	const width = `parseFloat(getComputedStyle(document.querySelector('.plot %s')).strokeWidth)`
	if got := b.eval(fmt.Sprintf(width+" < "+width, ".marker line", "path")); got != "true" {
		t.Errorf("a marker is thinner than the data: got %s, want true", got)
	}
}
