package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// createForeign creates a droplet that doproxy knows nothing of, and returns its id.
func createForeign(t *testing.T, c *agenttest.Cluster, name string) int {
	t.Helper()
	body := fmt.Sprintf(`{"name":%q,"region":"nyc3","size":"s-1vcpu-1gb","image":"debian-12-x64"}`, name)
	request, err := http.NewRequestWithContext(c.Context(), http.MethodPost, c.Cloud.URL+"/v2/droplets", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	request.Header.Set("Content-Type", "application/json")
	response, err := c.Cloud.Client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var made struct{ Droplet struct{ ID int } }
	if err := json.NewDecoder(response.Body).Decode(&made); err != nil || made.Droplet.ID == 0 {
		t.Fatalf("%s: %v", response.Status, err)
	}
	return made.Droplet.ID
}

// TestForeignDroplet: a droplet that is not the cluster's is not deleted, whatever a record says.
func TestForeignDroplet(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=1")
		id := createForeign(t, c, "db-1")
		c.PutRecord("droplets/web/db-1", fmt.Sprintf(
			`{"name":"db-1","pool":"web","phase":"deleting","id":%d,"since":"2000-01-01T00:00:00Z","created":"2000-01-01T00:00:00Z"}`, id))
		awaitStatus(c, "belongs to this cluster: db-1, image debian-12-x64")
		time.Sleep(10 * time.Minute)
		if _, err := c.Cloud.Droplet(c.Context(), id); err != nil {
			t.Fatalf("it is gone: %v", err)
		}
	})
}
