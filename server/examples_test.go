package server_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// example is a request to a changing method of a shop.
type example struct {
	given   func(*shop) // may be nil
	request string
	build   func(*shop) string // returns a request that is no constant
	code    codes.Code
}

// prepare sets up a shop for the example, and returns the request.
func (e example) prepare(s *shop, method string) proto.Message {
	if e.given != nil {
		e.given(s)
	}
	if e.build != nil {
		return s.parse(method, e.build(s))
	}
	return s.parse(method, e.request)
}

const (
	patchSecret = `"pool": {"name": "pools/web", "template": {"container": {"secrets": {"API_KEY": "hunter4"}}}}`
	patchLists  = `"pool": {"name": "pools/web", "backend": {"hosts": ["new.example.com"], "requestHeaders": {"X-C": "3"}},
		"template": {"container": {"env": {"C": "3"}}}}`
	patchVariant = `"pool": {"name": "pools/mixed", "template": {"variants": [{"name": "small", "weight": 70}, {"name": "large"}]}}`
	patchAddress = `"settings": {"ingress": {"reservedIps": ["203.0.113.8"]}}`
	theRollout   = `{"name": "pools/web/rollout"}`
)

// examples has requests for every method that is not read-only.
var examples = map[string][]example{
	"UpdatePool": {
		{request: `{` + patchSecret + `}`},
		{request: `{` + patchSecret + `, "updateMask": "template.container.secrets"}`},
		{request: `{` + patchLists + `}`},
		{request: `{` + patchLists + `, "updateMask": "backend.requestHeaders,backend.healthPath", "atOnce": true}`},
		{request: `{"pool": {"name": "pools/web", "max": 9, "backend": {}, "template": {"container": {}}}}`},
		{given: (*shop).addMixedPool, request: `{` + patchVariant + `}`},
		{request: `{"allowMissing": true, "pool": ` + mixedPool + `}`},
	},
	"UpdateSettings": {
		{given: (*shop).pinAddress, request: `{` + patchAddress + `}`},
		{given: (*shop).pinAddress, request: `{` + patchAddress + `, "updateMask": "ingress.reservedIps"}`},
		{given: (*shop).pinAddress, request: `{"settings": {"limits": {"droplets": 9}, "ingress": {}}}`},
		{request: `{"settings": {"notifications": {"webhooks": [{"name": "ops", "url": "https://chat.test/hunter2",
			"format": "WEBHOOK_FORMAT_SLACK", "headers": {"Authorization": "hunter2"}}]}}}`},
	},
	"Apply": {
		{request: `{"deploy": true, "unsetSecrets": ["SIGNING_KEY"], ` + patchSecret + `}`},
		{request: deployOf("v2", "")},
		{request: `{"pool": ` + mixedPool + `}`},
		{build: func(*shop) string { return `{"settings": ` + protojson.Format(secretSettings()) + `}` }},
	},
	"DeletePool":      {{given: (*shop).addMixedPool, request: `{"name": "pools/mixed"}`}},
	"ScalePool":       {{request: `{"name": "pools/web", "delta": 2}`}},
	"RebalancePool":   {{given: (*shop).addMixedPool, request: `{"name": "pools/mixed"}`}},
	"SetMaintenance":  {{request: `{"name": "pools/web", "enabled": true}`}},
	"SetSizeOverride": {{given: (*shop).autoscale, request: `{"name": "pools/web", "source": "request", "size": 4, "fixed": true}`}},
	"RunJob":          {{request: `{"pool": "pools/web", "job": "report"}`}},
	"RunCommand":      {{request: `{"pool": "pools/web", "command": ["ls", "-l"], "timeout": "60s"}`}},
	"StopCommand":     {{given: (*shop).addOneOff, request: `{"pool": "pools/web", "job": "run-a"}`}},
	"ShiftTraffic":    {{given: (*shop).addSplit, request: `{"name": "pools/web", "target": "mixed", "weight": 50, "force": true}`}},

	"PauseRollout":   {{given: (*shop).deployCanary, request: `{"name": "pools/web/rollout", "reason": "lunch"}`}},
	"ResumeRollout":  {{given: func(s *shop) { s.deployCanary(); s.do("PauseRollout", theRollout) }, request: theRollout}},
	"PromoteRollout": {{given: (*shop).deployCanary, request: theRollout}},
	"UndoRollout":    {{given: (*shop).deployCanary, request: `{"name": "pools/web/rollout", "toGeneration": 1}`}},
	"RestartRollout": {{request: theRollout}},

	"CreateDroplets":       {{request: `{"parent": "pools/web", "count": 2, "noWait": true}`}},
	"DeleteDroplets":       {{request: `{"names": ["pools/web/droplets/web-1"], "noWait": true}`}},
	"ImportDroplets":       {{request: `{"parent": "pools/web", "ids": [7, 8], "untagged": true}`}},
	"SetDropletProtection": {{request: `{"names": ["pools/web/droplets/web-0", "pools/web/droplets/web-1"], "protected": true}`}},
	"AnnounceCommand":      {{request: `{"pool": "pools/web", "command": ["ls", "-l"]}`}},
	"DrainMember":          {{given: (*shop).addMember, request: `{"member": "old-1", "force": true}`}},
	"UndrainMember": {{
		given:   func(s *shop) { s.addMember(); s.do("DrainMember", `{"member": "old-1", "force": true}`) },
		request: `{"member": "old-1"}`,
	}},

	"DrainNode":        {{request: `{"name": "nodes/lb2", "reason": "kernel", "noWait": true}`}},
	"UndrainNode":      {{given: calling("DrainNode", `{"name": "nodes/lb2", "noWait": true}`), request: `{"name": "nodes/lb2"}`}},
	"RestartAgent":     {{request: `{"name": "nodes/lb2"}`}},
	"RestartAgents":    {{request: `{"nodes": ["nodes/lb2", "nodes/lb1"], "timeout": "90s"}`}},
	"CancelOperation":  {{given: calling("RestartAgents", `{}`), request: `{"name": "operations/restart"}`}},
	"ReplaceNodes":     {{given: (*shop).manageNodes, request: `{"nodes": ["nodes/lb2"]}`}},
	"DeleteNode":       {{given: (*shop).addDeadNode, request: `{"name": "nodes/lb3"}`}},
	"Failover":         {{given: (*shop).entry, request: `{"name": "reservedIps/203.0.113.7", "noWait": true}`}},
	"Reload":           {{request: `{}`}},
	"AcknowledgeTrail": {{request: `{}`}},

	"Pause":               {{request: `{"pool": "pools/web", "reason": "lunch"}`}},
	"Resume":              {{given: calling("Pause", `{}`), request: `{}`}},
	"Silence":             {{request: `{"pool": "pools/web", "duration": "7200s"}`}},
	"ConfirmScaleIn":      {{given: (*shop).holdDroplets, request: `{"droplets": ["web-1"]}`}},
	"Rebuild":             {{build: (*shop).rebuildRequest}},
	"TestWebhook":         {{given: (*shop).addWebhook, request: `{"webhook": "hook-a"}`}},
	"RotateSecretKey":     {{request: `{}`}, {request: `{"resume": true}`}},
	"RotateCloudToken":    {{request: `{"token": "second"}`}},
	"RestoreRecoveryData": {{build: (*shop).recoveryRequest}},

	"RestoreSiteCertificates": {{build: (*shop).restoreRequest}},
	"RenewSiteCertificate":    {{given: (*shop).addCertificate, request: `{"host": "shop.example.com", "revoke": true}`}},
	"RotateAcmeAccount":       {{given: (*shop).addCertificate, request: `{}`}, {request: `{}`}},
	"AddCustomCertificate":    {{build: (*shop).customRequest}},
	"RemoveCustomCertificate": {{
		given:   func(s *shop) { s.do("AddCustomCertificate", s.customRequest()) },
		request: `{"host": "shop.example.com"}`,
	}},

	"CreatePageLink":     {{request: `{}`}},
	"CreateToken":        {{request: ciToken}},
	"RevokeToken":        {{given: calling("CreateToken", ciToken), request: `{"name": "tokens/ci"}`}},
	"IssueCertificate":   {{build: (*shop).issueRequest}},
	"RenewCertificate":   {{request: `{}`, code: codes.FailedPrecondition}}, // callers on the socket have no certificate
	"RevokeCertificate":  {{build: func(s *shop) string { return fmt.Sprintf(`{"name": %q}`, s.issue()) }}},
	"RevokeCertificates": {{given: func(s *shop) { s.issue() }, request: `{"subject": "ann"}`}},
	"RotateAuthority":    {{given: func(s *shop) { s.issue() }, request: `{}`}},
	"RetireAuthorities":  {{given: func(s *shop) { s.issue(); s.do("RotateAuthority", `{}`) }, request: `{}`}},

	"InitStore":        {{request: `{"force": true}`}},
	"JoinStore":        {{request: `{"token": "abc", "abandon": true}`}},
	"CreateJoinToken":  {{request: `{"ttl": "600s"}`}},
	"RevokeJoinTokens": {{request: `{"all": true}`}},
	"RemoveMember":     {{request: `{"node": "nodes/lb3", "force": true}`}},
	"StepDown":         {{request: `{}`}},
	"RotateKeys":       {{request: `{}`}},
	"MigrateStore":     {{request: `{"from": "raft", "to": "etcd"}`}},
	"DeleteRecord":     {{build: (*shop).deleteRecordRequest}},
}

const (
	ciToken   = `{"token": {"name": "tokens/ci", "role": "ROLE_OPERATOR", "pools": ["pools/web"]}}`
	mixedPool = `{"name": "pools/mixed", "desired": 0, "max": 4, "backend": {"hosts": ["mixed.example.com"]}, "template": {
		"region": "nyc3", "size": "s-1vcpu-1gb", "image": "debian-13-x64", "userData": "#!/bin/sh\necho hunter2", "variants": [
			{"name": "small", "size": "s-1vcpu-2gb", "weight": 50}, {"name": "large", "size": "s-2vcpu-4gb", "weight": 90}]}}`
)

func deployOf(version, requestID string) string {
	return fmt.Sprintf(`{"deploy": true, "requestId": %q, "pool": {"name": "pools/web", "template": {"container": {"image": "shop:%s"}}}}`,
		requestID, version)
}

func calling(method, request string) func(*shop) { return func(s *shop) { s.do(method, request) } }

func (s *shop) overwrite(op inventory.Op) inventory.Revision {
	return s.commit(inventory.Txn{Ops: []inventory.Op{op}})
}

func (s *shop) addMixedPool() { s.do("Apply", `{"pool": `+mixedPool+`}`) }

func (s *shop) pinAddress() {
	s.do("UpdateSettings", `{"settings": {"ingress": {"pinnedIps": ["203.0.113.9"], "maxHeaderKib": 32}}}`)
}

func (s *shop) autoscale() {
	s.do("UpdatePool", `{"pool": {"name": "pools/web", "autoscaling": {"mode": "AUTOSCALING_MODE_ON", "requestsPerSecond": 100}}}`)
}

func (s *shop) addSplit() {
	s.addMixedPool()
	s.do("UpdatePool", `{"atOnce": true, "pool": {"name": "pools/web", "backend": {"split": [{"pool": "mixed"}]}}}`)
}

func (s *shop) deployCanary() {
	s.do("UpdatePool", `{"pool": {"name": "pools/web", "rollout": {"canary": {}}}}`)
	s.do("Apply", deployOf("v2", ""))
}

func (s *shop) addMember() {
	s.do("Apply", `{"pool": {"name": "pools/old", "members": {"tag": "old"}, "backend": {"hosts": ["old.example.com"]}}}`)
	member := &inventory.Upstream{Pool: "old", PoolCreated: s.pool("old").Created, Tag: "old", Name: "old-1", ID: 77, Phase: inventory.Serving}
	s.overwrite(inventory.Overwrite(keys, member, 0))
}

func (s *shop) addOneOff() {
	s.overwrite(inventory.Overwrite(keys, &inventory.JobHistory{
		Pool: "web", Job: "run-a", OneOff: &inventory.OneOff{Command: []string{"ls"}, By: "user:root"},
		Runs: []inventory.JobRun{{ID: "run-a", IsManual: true, State: inventory.JobRunning, Droplet: "web-0"}},
	}, 0))
}

func (s *shop) manageNodes() {
	s.overwrite(inventory.Overwrite(keys, &inventory.Settings{LoadBalancers: &inventory.LoadBalancers{Count: 3}}, 0))
	s.overwrite(inventory.Overwrite(keys, &inventory.Machines{ByName: map[string]inventory.Machine{"lb2": {Name: "lb2"}}}, 0))
}

func (s *shop) addDeadNode() {
	s.overwrite(inventory.Overwrite(keys, &inventory.Member{Name: "lb3", Joined: time.Unix(1, 0).UTC()}, 0))
}

func (s *shop) holdDroplets() {
	s.tell(&inventory.Report{Node: "lb1", Conditions: []inventory.Condition{holds("web", "guard.surplus", "web-0", "web-1")}})
}

func (s *shop) addWebhook() {
	s.do("UpdateSettings", `{"settings": `+protojson.Format(secretSettings())+`}`)
}

func (s *shop) recoveryRequest() string {
	export := must(s.nodes[0].cluster.Export(s.test.Context(), &pb.ExportRequest{Secrets: true, RecoveryData: true}))
	for {
		if data := must(export.Recv()).GetRecoveryData(); data != "" {
			return protojson.Format(&pb.RestoreRecoveryDataRequest{Secret: data})
		}
	}
}

var shopCertificate = sync.OnceValue(func() *pb.SiteCertificateBackup { return siteBackup("shop.example.com", 1) })

func (*shop) restoreRequest() string {
	c := shopCertificate()
	return protojson.Format(&pb.RestoreSiteCertificatesRequest{
		AcmeAccount: &pb.AcmeAccountBackup{PrivateKey: c.PrivateKey}, SiteCertificates: []*pb.SiteCertificateBackup{c},
	})
}

// addCertificate stores a certificate, and an account that is not registered at any CA.
func (s *shop) addCertificate() {
	s.do("UpdateSettings", `{"settings": {"ingress": {"https": {"directory": "https://127.0.0.1:1/directory"}}}}`)
	s.do("RestoreSiteCertificates", s.restoreRequest())
}

func (*shop) customRequest() string {
	return protojson.Format(&pb.AddCustomCertificateRequest{Chain: shopCertificate().Chain, PrivateKey: shopCertificate().PrivateKey})
}

func (*shop) issueRequest() string {
	_, request := newKey()
	return protojson.Format(&pb.IssueCertificateRequest{
		Certificate: &pb.Certificate{Subject: "ann", Role: pb.Role_ROLE_VIEWER, Pools: []string{"pools/web"}}, Request: request,
	})
}

// issue returns the name of a new client certificate.
func (s *shop) issue() string {
	var responses []struct{ Certificate struct{ Name string } }
	must(0, json.Unmarshal([]byte(s.do("IssueCertificate", s.issueRequest())), &responses))
	return responses[0].Certificate.Name
}

func (s *shop) deleteRecordRequest() string {
	revision := s.overwrite(inventory.Op{Key: keys.Pool("broken"), Value: []byte("{")})
	return fmt.Sprintf(`{"key": %q, "revision": %d}`, keys.Pool("broken"), revision)
}

func (s *shop) rebuildRequest() string {
	uid := s.meta().UID
	s.lose()
	return fmt.Sprintf(`{"uid": %q}`, uid)
}
