package launch

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const recordsPath = "domains/example.com/records"

func (w *world) createRecord(name, address string) int64 {
	var created struct {
		Record struct{ ID int64 } `json:"domain_record"`
	}
	if err := json.Unmarshal(w.call(http.MethodPost, recordsPath, map[string]any{"type": "A", "name": name, "data": address}), &created); err != nil {
		w.t.Fatal(err)
	}
	return created.Record.ID
}

func (w *world) recordIDs() (found []int64) {
	var list struct {
		Records []struct{ ID int64 } `json:"domain_records"`
	}
	if err := json.Unmarshal(w.call(http.MethodGet, recordsPath+"?type=A", nil), &list); err != nil {
		w.t.Fatal(err)
	}
	for _, r := range list.Records {
		found = append(found, r.ID)
	}
	slices.Sort(found)
	return found
}

// launchWithRecords launches a cluster that owns four DNS records beside one of the user. It returns those that must outlive it.
func (w *world) launchWithRecords() (staying []int64) {
	const elsewhere = "198.51.100.7"
	w.must("--region", "nyc3", "--nodes", "1", "--yes", w.file(""))
	var node string
	w.editRecord(func(r *record) { node = r.Machines[defaultName+"-lb-1"].Address })
	w.call(http.MethodPost, "domains", map[string]any{"name": "example.com"})

	own := w.createRecord("www", node)
	removed := w.createRecord("old", node)
	users := w.createRecord("mail", node)
	joined := w.createRecord("www", elsewhere)
	edited := w.createRecord("www", "198.51.100.8")

	w.shell.mu.Lock()
	defer w.shell.mu.Unlock()
	w.shell.settings = &pb.Settings{Ingress: &pb.Ingress{Dns: []*pb.DnsName{{Domain: "example.com", Name: "www"}}}}
	w.shell.records = []*pb.DnsRecord{
		{Fqdn: "www.example.com", Address: node, Id: own},
		{Fqdn: "www.example.com", Address: elsewhere, Id: joined},
		{Fqdn: "www.example.com", Address: node, Id: edited},
	}
	w.shell.conditions = []*pb.Condition{{Type: "dns.abandoned", Parameters: map[string]string{
		"host": "old.example.com", "domain": "example.com", "address": node, "record_id": fmt.Sprint(removed),
	}}}
	return []int64{users, joined, edited}
}

func TestClusterDeleteDeletesOwnRecords(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	want := w.launchWithRecords()
	before := w.recordIDs()

	plan, _, _ := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--dry-run")
	if !strings.Contains(plan, "old.example.com") {
		t.Errorf("the plan lacks a DNS record:\n%s", plan)
	}
	if got := w.recordIDs(); !slices.Equal(got, before) {
		t.Errorf("got the records %v after a dry run, want %v", got, before)
	}

	out, errs, code := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes")
	if got := w.recordIDs(); code != 0 || !slices.Equal(got, want) {
		t.Errorf("got exit code %d and the records %v, want 0 and %v\n%s%s", code, got, want, out, errs)
	}
	if !strings.Contains(errs, "198.51.100.7") {
		t.Errorf("no warning names the record that stays:\n%s", errs)
	}
}

func TestClusterDeleteNamesAKeptNameOnce(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	w.launchWithRecords()
	w.shell.mu.Lock()
	w.shell.records = append(w.shell.records, &pb.DnsRecord{Fqdn: "www.example.com", Address: "198.51.100.9"})
	w.shell.mu.Unlock()

	_, errs, _ := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes")
	checkCount(t, errs, "www.example.com (198.51.100.7, 198.51.100.9)", 1)
}

// The load balancers that knew the records are gone by the second run.
func TestInterruptedClusterDeleteDeletesOwnRecords(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	want := w.launchWithRecords()
	w.mu.Lock()
	w.event = func(what string) error {
		if strings.Contains(what, "/domains/") {
			return errors.New("the network is down")
		}
		return nil
	}
	w.mu.Unlock()
	if out, errs, code := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes"); code == 0 {
		t.Fatalf("got exit code 0, although no record can be deleted:\n%s%s", out, errs)
	}

	w.mu.Lock()
	w.event = nil
	w.mu.Unlock()
	out, errs, code := w.doproxy(t.Context(), "cluster", "delete", defaultName, "--yes")
	if got := w.recordIDs(); code != 0 || !slices.Equal(got, want) {
		t.Errorf("got exit code %d and the records %v, want 0 and %v\n%s%s", code, got, want, out, errs)
	}
}
