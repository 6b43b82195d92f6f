package failover

import (
	"crypto/ed25519"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/digitalocean/godo"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/test/agenttest"
)

const keyList = "/v2/account/keys"

func (s *site) check(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// addKey adds an SSH key to the account, and returns its fingerprint.
func (s *site) addKey(name string) string {
	s.t.Helper()
	public, _, err := ed25519.GenerateKey(nil)
	s.check(nil, err)
	encoded, err := ssh.NewPublicKey(public)
	s.check(nil, err)
	key, _, err := s.API.Keys.Create(s.Context(), &godo.KeyCreateRequest{Name: name, PublicKey: string(ssh.MarshalAuthorizedKey(encoded))})
	s.check(nil, err)
	return key.Fingerprint
}

func (s *site) setDefaultKey() {
	s.t.Helper()
	s.apply(fmt.Sprintf("defaults: {ssh_keys: [%q]}\n", s.addKey("ops")))
}

//test:tier full (slow)
func TestAnotherEndpointsLimitHoldsNoFailover(t *testing.T) {
	for name, path := range map[string]string{"keys": keyList, "droplets": "/v2/droplets"} {
		t.Run(name, func(t *testing.T) {
			runSite(t, agenttest.Options{}, func(s *site) {
				s.setDefaultKey()
				holder := s.others(s.Leader(), s.Holder())[0]
				s.moveTo(holder)
				s.check(s.Cloud.SetFault(s.Context(), dosim.Fault{Kind: dosim.FaultError, Path: path, Status: http.StatusTooManyRequests}))
				s.Doproxy("scale", "web=3", "--no-wait")
				time.Sleep(time.Second)

				holder.PowerOff()
				time.Sleep(20 * time.Second)
				s.wantServed("web")
			})
		})
	}
}

func TestKeyListHoldsNoCreate(t *testing.T) {
	for _, fault := range []dosim.Fault{
		{Kind: dosim.FaultError, Path: keyList, Status: http.StatusTooManyRequests},
		{Kind: dosim.FaultHang, Path: keyList},
	} {
		t.Run(fault.Kind, func(t *testing.T) {
			runSite(t, agenttest.Options{Nodes: 1}, func(s *site) {
				s.setDefaultKey()
				ownKey := fmt.Sprintf("ssh_keys: [%q], region:", s.addKey("own")) // the planner lists the keys to find its ID
				s.check(s.Cloud.SetFault(s.Context(), fault))
				s.apply(strings.Replace(poolFile("api", ""), "region:", ownKey, 1), "--no-wait")
				time.Sleep(time.Second)

				s.Doproxy("scale", "web=3", "--timeout", "50s")
			})
		})
	}
}

//test:tier full (slow)
func TestCreatesShareAKeyList(t *testing.T) {
	var lists atomic.Int32
	var lastCreate atomic.Value
	record := func(_ *agenttest.Cluster, _ *agenttest.Node, r *http.Request) {
		if r.URL.Path == keyList {
			lists.Add(1)
		}
		if r.Method == http.MethodPost && r.URL.Path == "/v2/droplets" {
			body, _ := r.GetBody()
			text, _ := io.ReadAll(body)
			lastCreate.Store(string(text))
		}
	}
	runSite(t, agenttest.Options{Nodes: 1, OnCall: record}, func(s *site) {
		s.setDefaultKey()
		grant := func(holder string) string { return s.addKey(cloudaccess.GrantedKeyName(s.State().Meta.UID, holder)) }
		createWith := func(key string) {
			s.t.Helper()
			s.Doproxy("create", "--no-wait")
			time.Sleep(2 * time.Second)
			if got := lastCreate.Load().(string); !strings.Contains(got, key) {
				s.t.Errorf("got the create %s, want the key %s in it", got, key)
			}
		}

		revoked := grant("alice")
		staying := grant("bob")
		lists.Store(0)
		for range 3 {
			createWith(revoked)
		}
		if got := lists.Load(); got != 1 {
			s.t.Errorf("got %d lists for three creates, want 1", got)
		}

		s.check(s.API.Keys.DeleteByFingerprint(s.Context(), revoked))
		createWith(staying)

		invited := grant("carol")
		time.Sleep(10 * time.Second)
		createWith(invited)
	})
}
