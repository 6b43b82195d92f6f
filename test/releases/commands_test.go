package releases_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/cloud/dosim"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withJobAndSplit has the pool shop, with the job report and a split to the pool green.
const withJobAndSplit = `- name: shop
  min: 1
  backend: {hosts: [shop.test], health_path: /health, split: [{pool: green}]}
  template: {tags: [is-shop], container: {image: 'shop:v1', port: 8080, secrets: {DB: original}, jobs: [{name: report, command: [report]}]}}
- {name: green, min: 1, backend: {target_only: true, health_path: /health}, template: {tags: [is-green], container: {image: 'shop:v1', port: 8080}}}
`

//test:tier core
func TestJobResultOutlivesItsHistory(t *testing.T) {
	run(t, withJobAndSplit, func(s site) {
		s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{JobTime: dosim.Duration(5 * time.Second)}})
		const first = "job run shop report --request-id first"
		s.expect(0, first, "doproxy: job report is running on shop-0\n", "Success: job report succeeded on shop-0")
		for range 11 {
			s.expect(0, "job run shop report")
		}
		s.expect(0, first, "cannot show the output of the run", "Success: job report succeeded.")
	})
}

func TestCompleteShiftIsNotReplacedByTheNext(t *testing.T) {
	run(t, withJobAndSplit, func(s site) {
		var first sync.WaitGroup
		first.Go(func() { s.expect(0, "traffic shop green=10 --force") })
		for s.Nodes[0].HAProxy.Backend("shop").Options.Split[0].Weight != 10 {
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(200 * time.Millisecond)

		s.expect(0, "traffic shop green=20 --force", "shop 80%, green 20%\n")
		first.Wait()
	})
}

func TestShiftShowsPause(t *testing.T) {
	run(t, withJobAndSplit, func(s site) {
		defer s.StartClients("shop").Stop()
		defer s.StartClients("green").Stop()
		var shift sync.WaitGroup
		shift.Go(func() {
			s.expect(0, "traffic shop green=100 --steps 50", "shop 50%, green 50%; analyzing green (steps left: 2)\n",
				"shop 50%, green 50%; paused until `doproxy resume`\n", "shop 0%, green 100%; analyzing green (steps left: 1)\n")
		})
		for _, command := range []string{"pause", "resume"} {
			time.Sleep(5 * time.Second)
			s.expect(0, command)
		}
		shift.Wait()
	})
}

func TestImportOperationNamesEachRejection(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		untagged := int64(s.CreateServer("other").ID)
		begun := time.Now()
		req := &pb.ImportDropletsRequest{Parent: "pools/web", Ids: []int64{99, untagged}}
		res, err := pb.NewDropletServiceClient(s.Leader().Connect()).ImportDroplets(s.Context(), req)
		s.check(err)
		watch := &pb.WatchOperationRequest{Name: res.GetOperation()}
		last, got := toEnd(pb.NewOperationServiceClient(s.Leader().Connect()).WatchOperation(s.Context(), watch))

		if diff := cmp.Diff(result{codes.FailedPrecondition, api.ReasonOperationStopped, "failed"}, got); diff != "" {
			s.t.Errorf("the result (-want +got):\n%s", diff)
		}
		var items []string
		for _, item := range last.GetItems() {
			items = append(items, fmt.Sprint(item.GetDropletId(), " ", item.GetState()))
		}
		s.wantList("items", items, "99 STATE_FAILED", fmt.Sprint(untagged, " STATE_WAITING"))
		if took := time.Since(begun); took >= 10*time.Second {
			s.t.Errorf("the result took %v, want it as soon as both droplets are rejected", took)
		}
	})
}

func TestRepeatedImportWaitsAgain(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		server := s.CreateServer("other", "is-other")
		setBehaviour := func(b dosim.Behaviour) {
			s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{Tag: "is-other"}, b))
		}
		setBehaviour(dosim.Behaviour{NoApp: true})
		command := "droplet import --pool web --yes --timeout 30s " + s.file(fmt.Sprintln(server.ID))
		s.expect(7, command)
		s.expect(7, command, "1 in the inventory already")

		setBehaviour(works)
		s.expect(0, command, fmt.Sprintf("Success: %d imported", server.ID))

		setBehaviour(dosim.Behaviour{NoApp: true})
		time.Sleep(10 * time.Second)
		s.expect(0, command, "1 in the inventory already") // the import is complete, whatever has happened since
	})
}

func TestImportWithMixedResults(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		untagged := int64(s.CreateServer("other").ID)
		command := "droplet import --pool web " + s.file(fmt.Sprintf("99\n%d\n", untagged))
		s.expect(4, command, "99 was not imported into web: not found", fmt.Sprint(untagged, " was not imported into web: other"), "add --yes")

		stdout, stderr, exit := s.TryInTerminal("y\n", strings.Fields(command)...)
		if exit != 3 {
			s.t.Errorf("after the confirmation: exit code %d, want 3 for the unknown droplet\n%s", exit, stderr)
		}
		if want := fmt.Sprintf("Success: %d imported and added to backend.\n", untagged); stdout != want {
			s.t.Errorf("after the confirmation: got %q, want %q", stdout, want)
		}

		type rejection struct {
			ID     int64
			Reason string
		}
		type report struct {
			Imported []int64
			Refused  []rejection
		}
		another := int64(s.CreateServer("another").ID)
		stdout, _, _ = s.Try("droplet", "import", "--pool", "web", "--yes", "-o", "json", s.file(fmt.Sprintf("99\n%d\n", another)))
		var got report
		s.check(json.Unmarshal([]byte(stdout), &got))
		if diff := cmp.Diff(report{[]int64{another}, []rejection{{99, "not found at DigitalOcean"}}}, got); diff != "" {
			s.t.Errorf("-o json (-want +got):\n%s", diff)
		}
	})
}

func TestImportWarnsOfNameInUse(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		file := s.file(fmt.Sprintln(s.CreateServer("shop-0").ID))
		s.expect(7, "droplet import --pool web --yes --timeout 2m "+file, "warning: import: ", "the name is already in use", "stopped waiting")
	})
}
