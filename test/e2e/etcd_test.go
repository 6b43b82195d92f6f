package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// etcdFull has an etcd that is full, and then has room again. Each node says so, and
// traffic goes on.
func (c *cluster) etcdFull() {
	c.t.Helper()
	client, ctx := c.etcd(), context.Background()
	member, err := client.Status(ctx, c.Etcd[0])
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := etcdserverpb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx, &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: member.Header.MemberId, Alarm: etcdserverpb.AlarmType_NOSPACE,
	}); err != nil {
		c.t.Fatal(err)
	}
	const words = "database space exceeded"
	standing := func(s *pb.GetStatusResponse) error {
		for _, one := range s.Conditions {
			if one.Type == "store.read_only" && strings.Contains(one.Message, words) {
				return nil
			}
		}
		return fmt.Errorf("conditions: %v", s.Conditions)
	}
	for i := range c.Nodes {
		c.shows(i, "etcd is full", standing)
	}
	for _, command := range []string{"store status", "cluster member list"} {
		c.awaitOutput(command, "etcd member: etcd-1", "role: leader", "quota: 2.0 GiB", "NOSPACE")
	}
	if r := c.run(0, "create", "--no-wait"); r.code != 4 || !strings.Contains(r.stderr, words) {
		c.t.Errorf("a create while etcd is full: %+v", r)
	}
	if _, err := client.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
		c.t.Fatal(err)
	}
	for i := range c.Nodes {
		c.shows(i, "etcd has room", func(s *pb.GetStatusResponse) error {
			if standing(s) == nil {
				return fmt.Errorf("conditions: %v", s.Conditions)
			}
			return nil
		})
	}
}

var grantedPermission = regexp.MustCompile(`grant-permission doproxy (\w+) --prefix (\S+/)default/\n`)

// etcdPassword has etcd ask for a user, with the role that docs/etcd.md gives it,
// and the nodes know one. restart restarts their agents.
func (c *cluster) etcdPassword(restart func()) {
	c.t.Helper()
	client, ctx := c.etcd(), context.Background()
	grant := grantedPermission.FindStringSubmatch(ownEtcdUser.printed(c.t, standIns{}))
	if grant == nil {
		c.t.Fatalf("got no match for %s in %s", grantedPermission, ownEtcdUser)
	}
	permission, err := clientv3.StrToPermissionType(grant[1])
	if err != nil {
		c.t.Fatal(err)
	}

	prefix := grant[2] + "dev/" // the demo's cluster
	_, err = client.RoleAdd(ctx, "doproxy")
	if err == nil {
		_, err = client.RoleGrantPermission(ctx, "doproxy", prefix, clientv3.GetPrefixRangeEnd(prefix), permission)
	}
	for user, role := range map[string]string{"root": "root", "doproxy": "doproxy"} {
		if err == nil {
			err = addEtcdUser(ctx, client, user, "secret")
		}
		if err == nil {
			_, err = client.UserGrantRole(ctx, user, role)
		}
	}
	if err == nil {
		_, err = client.AuthEnable(ctx)
	}
	file := filepath.Join(c.dir, "etcd-password")
	if err == nil {
		err = os.WriteFile(file, []byte("secret\n"), 0o600)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	for i := range c.Nodes {
		c.configure(i, func(s string) string {
			return strings.Replace(s, "\netcd:\n", "\netcd:\n  username: doproxy\n  password_file: "+file+"\n", 1)
		})
	}
	restart()
}

// addEtcdUser uses the cheapest hash. On a busy machine, etcd's default takes so long to check that agents rightly ask again.
func addEtcdUser(ctx context.Context, client *clientv3.Client, name, password string) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	if err != nil {
		return err
	}
	if _, err := client.UserAdd(ctx, name, password); err != nil { // it takes no hash
		return err
	}
	change := &etcdserverpb.AuthUserChangePasswordRequest{Name: name, HashedPassword: base64.StdEncoding.EncodeToString(hash)}
	_, err = etcdserverpb.NewAuthClient(client.ActiveConnection()).UserChangePassword(ctx, change)
	return err
}

var authenticateCalls = regexp.MustCompile(`(?m)^grpc_server_started_total\{.*grpc_method="Authenticate".*\} (\S+)$`)

// authentications is how often etcd was asked to check a password.
func (c *cluster) authentications() (n int) {
	c.t.Helper()
	for _, url := range c.Etcd {
		if m := authenticateCalls.FindStringSubmatch(c.metrics(url)); m != nil {
			calls, err := strconv.ParseFloat(m[1], 64)
			if err != nil {
				c.t.Fatal(err)
			}
			n += int(calls)
		}
	}
	return n
}
