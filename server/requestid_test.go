package server_test

import (
	"encoding/base64"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// withoutRequestID lists the changing methods and services that take no request ID, by the reason.
var withoutRequestID = map[string]string{
	"it sets a state that the request names in full": `Pause Resume DrainNode UndrainNode DeleteNode DrainMember UndrainMember
		SetDropletProtection CancelOperation CustomCertificateService RestoreSiteCertificates RestoreRecoveryData RotateCloudToken`,
	"start_time identifies the restart":               "RestartAgent",
	"it changes no pool, droplet, setting or address": "Reload AcknowledgeTrail AnnounceCommand TestWebhook",
	"it is for credentials, the API CA or the store":  "AccessService StoreService Rebuild",
}

func isChanging(m protoreflect.MethodDescriptor) bool {
	return proto.GetExtension(m.Options(), pb.E_Effect) != pb.Effect_EFFECT_NONE
}

// TestEveryChangeCanBeRetried repeats each example on another node.
func TestEveryChangeCanBeRetried(t *testing.T) {
	exempt := strings.Fields(strings.Join(slices.Collect(maps.Values(withoutRequestID)), " "))
	methods(func(m protoreflect.MethodDescriptor) {
		name := string(m.Name())
		isExempt := slices.Contains(exempt, name) || slices.Contains(exempt, string(m.Parent().Name()))
		if !isChanging(m) || isExempt {
			return
		}
		if m.Input().Fields().ByName("request_id") == nil {
			t.Errorf("%s has no request_id: add one, or list it in withoutRequestID", name)
			return
		}
		for _, e := range examples[name] {
			t.Run(name, func(t *testing.T) { checkRetry(t, name, e) })
		}
	})
}

func checkRetry(t *testing.T, method string, e example) {
	s := newShop(t)
	request := e.prepare(s, method)
	proto.Merge(request, s.parse(method, `{"requestId": "r1"}`))
	first, err := s.send(s.nodes[0], method, request)
	if err != nil {
		t.Fatal(err)
	}
	stored := s.contents()
	wantNoSecretInResults(t, stored)

	second, err := s.send(s.nodes[1], method, request)
	if err != nil {
		t.Fatalf("the retry: %v", err)
	}
	if diff := cmp.Diff(first, second); diff != "" {
		t.Errorf("response (-first +retry):\n%s", diff)
	}
	if diff := cmp.Diff(stored, s.contents()); diff != "" {
		t.Errorf("records (-first +retry):\n%s", diff)
	}
	_, err = s.nodes[1].pools.ScalePool(t.Context(), delta(1, "r1"))
	wantProblem(t, err, codes.InvalidArgument, api.ReasonRequestIDReused)
}

var base64Text = regexp.MustCompile(`[A-Za-z0-9+/]{16,}=*`)

func wantNoSecretInResults(t *testing.T, records map[string]string) {
	for key, value := range records {
		decoded := base64Text.ReplaceAllStringFunc(value, func(text string) string {
			data, _ := base64.StdEncoding.DecodeString(text)
			return text + string(data)
		})
		hasSecret := strings.Contains(decoded, "hunter") || strings.Contains(decoded, "PRIVATE KEY")
		if hasSecret && strings.HasPrefix(key, keys.Request("")) {
			t.Errorf("%s is %q, want no secret", key, decoded)
		}
	}
}

// TestRequestIDWithOtherContent changes a field that the description of a request omits.
func TestRequestIDWithOtherContent(t *testing.T) {
	const otherSecret = `{"pool": {"template": {"container": {"secrets": {"API_KEY": "hunter5"}}}}}`
	for method, change := range map[string]string{
		"Apply": otherSecret, "UpdatePool": otherSecret,
		"UpdateSettings":  `{"updateMask": "ingress"}`,
		"PauseRollout":    `{"reason": "dinner"}`,
		"RestartAgents":   `{"timeout": "60s"}`,
		"ShiftTraffic":    `{"rollback": true}`,
		"RotateSecretKey": `{"resume": true}`,
	} {
		t.Run(method, func(t *testing.T) {
			s := newShop(t)
			request := examples[method][0].prepare(s, method)
			proto.Merge(request, s.parse(method, `{"requestId": "r1"}`))
			must(s.send(s.nodes[0], method, request))

			proto.Merge(request, s.parse(method, change))
			_, err := s.send(s.nodes[1], method, request)
			wantProblem(t, err, codes.InvalidArgument, api.ReasonRequestIDReused)
		})
	}
}

func TestRetriedDeployKeepsALaterOne(t *testing.T) {
	s := newShop(t)
	first := s.do("Apply", deployOf("v2", "a"))
	s.do("Apply", deployOf("v3", "b"))

	if diff := cmp.Diff(first, s.do("Apply", deployOf("v2", "a"))); diff != "" {
		t.Errorf("response (-first +retry):\n%s", diff)
	}
	if got := s.pool("web").Template.Container.Image; got != "shop:v3" {
		t.Errorf("the pool has %s, want shop:v3", got)
	}
}

func TestRetriedRenewalOrdersOnce(t *testing.T) {
	const request = `{"host": "shop.example.com", "requestId": "a"}`
	s := newShop(t)
	s.addCertificate()
	s.do("RenewSiteCertificate", request)
	issued := *s.nodes[0].mirror.State().SiteCertificates.Get("shop.example.com")
	issued.Number++
	s.overwrite(inventory.Overwrite(keys, &issued, 0))

	s.do("RenewSiteCertificate", request)
	if got := s.nodes[0].mirror.State().SiteCertificates.Get(issued.Name).RenewNumber; got != issued.RenewNumber {
		t.Errorf("certificate %d is to be renewed, want only %d", got, issued.RenewNumber)
	}
}

// largeApply takes three transactions.
func largeApply() (all []*pb.ApplyRequest) {
	for i := range 130 {
		all = append(all, wants(pathPool(fmt.Sprint("p", i), fmt.Sprint("/p", i)))...)
	}
	all[len(all)-1].RequestId = "large"
	return all
}

func TestRetryFinishesAPartialApply(t *testing.T) {
	c := newCluster(t, 1)
	// Once the first transaction is stored, another client takes the path of the last pool.
	takePath := sync.OnceFunc(func() { c.apply(pathPool("rival", "/p129")) })
	c.before = func() {
		if c.contents()[keys.Pool("p0")] != "" {
			takePath()
		}
	}
	partial, err := c.start("lb2").applyAll(t, largeApply()...)
	if err == nil || len(partial) == 0 {
		t.Fatalf("got %d responses and the error %v, want a partial apply", len(partial), err)
	}
	c.apply(pathPool("rival", "/rival"))
	c.apply(pathPool("p0", "/later"))

	all := must(c.nodes[0].applyAll(t, largeApply()...))
	if len(all) != len(largeApply()) {
		t.Fatalf("got %d responses, want %d", len(all), len(largeApply()))
	}
	partial[0].Operation = all[len(all)-1].GetOperation() // a call that fails has none
	if diff := cmp.Diff(partial[0], all[0], protocmp.Transform()); diff != "" {
		t.Errorf("first response (-first +retry):\n%s", diff)
	}
	for pool, want := range map[string]string{"p0": "/later", "p129": "/p129"} {
		if got := c.pool(pool).Backend.Paths[0]; got != want {
			t.Errorf("pool %s has the path %s, want %s", pool, got, want)
		}
	}
}

//test:race
func TestConcurrentRetriesOfApply(t *testing.T) {
	var both sync.WaitGroup
	for _, n := range newCluster(t, 2).nodes {
		both.Go(func() {
			all, err := n.applyAll(t, largeApply()...)
			created := slices.DeleteFunc(all, func(m *pb.ApplyResponse) bool { return !m.GetPool().GetCreated() })
			if want := len(largeApply()); len(created) != want {
				t.Errorf("%s reports %d new pools and the error %v, want %d", n.name, len(created), err, want)
			}
		})
	}
	both.Wait()
}

func TestApplyHasOneRequestID(t *testing.T) {
	requests := largeApply()
	requests[0].RequestId = "other"
	_, err := newCluster(t, 1).nodes[0].applyAll(t, requests...)
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
}
