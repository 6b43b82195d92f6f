package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// file writes a file into the cluster's folder and returns its path.
func (c *cluster) file(name, text string) string {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// says waits until the status of node i has a condition whose message and fix match.
func (c *cluster) says(i int, pattern string) {
	c.t.Helper()
	re := regexp.MustCompile(pattern)
	c.shows(i, "the status says "+pattern, func(s *pb.GetStatusResponse) error {
		all := slices.Clone(s.Conditions)
		for _, n := range s.Nodes {
			all = append(all, n.Conditions...)
		}
		for _, p := range s.Pools {
			all = append(all, &pb.Condition{Message: p.GetCreateBackoff().GetMessage(), Fix: p.GetCreateBackoff().GetFix()})
		}
		if !slices.ContainsFunc(all, func(x *pb.Condition) bool { return re.MatchString(x.Message + "; " + x.Fix) }) {
			return fmt.Errorf("%v", all)
		}
		return nil
	})
}

// etcd is the cluster's store, to meddle with.
func (c *cluster) etcd() *clientv3.Client {
	c.t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: c.Etcd})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { client.Close() })
	return client
}

// edit changes the members of a record behind doproxy's back.
func (c *cluster) edit(client *clientv3.Client, key string, members map[string]any) {
	c.t.Helper()
	r, err := client.Get(context.Background(), key)
	if err != nil || len(r.Kvs) != 1 {
		c.t.Fatalf("%s: %v %v", key, r, err)
	}
	record := map[string]any{}
	if err := json.Unmarshal(r.Kvs[0].Value, &record); err != nil {
		c.t.Fatal(err)
	}
	maps.Copy(record, members)
	data, err := json.Marshal(record)
	if err == nil {
		_, err = client.Put(context.Background(), key, string(data))
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// creates is how many create calls DigitalOcean got since the last reset.
func (c *cluster) calls(method, path string) int {
	c.t.Helper()
	calls, err := c.admin().Calls(context.Background())
	if err != nil {
		c.t.Fatal(err)
	}
	return calls.Of(method, path)
}
