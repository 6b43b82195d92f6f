package agent_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/test/agenttest"
)

// newBulkCluster is a cluster whose pool may have any number of droplets.
func newBulkCluster(nodes int, scopes []string) agenttest.Options {
	return agenttest.Options{
		Nodes: nodes, Cloud: dosim.Options{LimitedTokens: map[string][]string{agenttest.Token: scopes}},
		Configure: func(_ string, file *config.File) {
			file.Pools[0].Max = 1000
			file.Limits.Droplets, file.Limits.CreatesHourly = new(0), new(0)
		},
	}
}

// scaleInAll has a pool of so many droplets leave but for two, and returns how many calls that took.
func scaleInAll(t *testing.T, c *agenttest.Cluster, droplets int, meanwhile func()) (calls int) {
	t.Helper()
	c.Doproxy("scale", fmt.Sprintf("web=%d", droplets), "--no-wait")
	c.AwaitServing("web", droplets)
	if n, most := creates(t, c)-len(c.Nodes), (droplets+9)/10; n > most {
		t.Errorf("%d droplets took %d creates, and %d would do", droplets, n, most)
	}
	if err := c.Cloud.ResetCalls(context.Background()); err != nil {
		t.Fatal(err)
	}
	began := c.Elapsed()
	c.Doproxy("scale", "web=2", "--no-wait")
	if meanwhile != nil {
		meanwhile()
	}
	c.AwaitServing("web", 2)
	c.Await("no record is left of the others", func() error {
		if s := c.State(); s.Droplets.Len() != 2 || s.DeleteBatches.Len() > 0 {
			return fmt.Errorf("%d droplets and %d batches are on record", s.Droplets.Len(), s.DeleteBatches.Len())
		}
		return nil
	})
	all, err := c.Cloud.Calls(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d calls in %s: %+v", all.Total, c.Elapsed()-began, all.Calls)
	return all.Total
}

// TestScaleInInBulk removes 298 droplets with at most 3 % of the calls that it takes to delete them one by one, which is what
// happens when the token may not delete tags.
//
//test:tier full (slow)
func TestScaleInInBulk(t *testing.T) {
	const droplets, some = 300, 42
	least := digitalocean.LeastScopes()
	var together, alone int
	t.Run("together", func(t *testing.T) {
		agenttest.Run(t, newBulkCluster(1, least), func(c *agenttest.Cluster) {
			together = scaleInAll(t, c, droplets, nil)
			for _, condition := range c.Conditions() {
				t.Errorf("a condition: %+v", condition)
			}
		})
	})
	t.Run("one by one", func(t *testing.T) {
		without := slices.DeleteFunc(slices.Clone(least), func(scope string) bool { return scope == "tag:delete" })
		agenttest.Run(t, newBulkCluster(1, without), func(c *agenttest.Cluster) {
			alone = scaleInAll(t, c, some, nil)
			c.Await("conditions name the scope", func() error {
				var found []string
				for _, condition := range c.Conditions() {
					if strings.Contains(condition.Message, "tag:delete") {
						found = append(found, string(condition.Type))
					}
				}
				slices.Sort(found)
				if want := []string{string(condition.BatchFailed), string(condition.TokenMissingScopes)}; !slices.Equal(found, want) {
					return fmt.Errorf("the conditions %q name it, want %q", found, want)
				}
				return nil
			})
		})
	})
	if most := alone * (droplets - 2) / (some - 2) * 3 / 100; together > most {
		t.Errorf("%d calls, and %d for %d droplets one by one: want at most %d", together, alone, some-2, most)
	}
}

// TestLeaderDiesDuringBulkScaleIn ends the leader's agent while droplets are tagged, listed, deleted, or their tag is. The
// next leader ends the work, deletes nothing else, and leaves no tag.
//
//test:tier full (slow)
func TestLeaderDiesDuringBulkScaleIn(t *testing.T) {
	for name, call := range map[string]dosim.CallCount{
		"tag":    {Method: http.MethodPost, Path: "/v2/tags/{tag_id}/resources", Count: 1},
		"delete": {Method: http.MethodDelete, Path: "/v2/droplets", Count: 1},
		"untag":  {Method: http.MethodDelete, Path: "/v2/tags/{tag_id}", Count: 2}, // the first finds out whether it may be sent
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, newBulkCluster(2, digitalocean.LeastScopes()), func(c *agenttest.Cluster) {
				scaleInAll(t, c, 30, func() {
					slow := dosim.Fault{Kind: dosim.FaultLatency, Latency: dosim.Duration(5 * time.Second), Method: call.Method, Path: call.Path}
					if _, err := c.Cloud.SetFault(context.Background(), slow); err != nil {
						t.Fatal(err)
					}
					c.Await("the call is under way", func() error {
						all, err := c.Cloud.Calls(context.Background())
						if err == nil && !slices.ContainsFunc(all.Calls, func(x dosim.CallCount) bool {
							return x.Method == call.Method && x.Path == call.Path && x.Count >= call.Count
						}) {
							err = errors.New("it is not sent yet")
						}
						return err
					})
					c.Leader().Crash()
					if err := c.Cloud.ClearFaults(context.Background()); err != nil {
						t.Fatal(err)
					}
				})
				if tags := allTags(t, c); strings.Contains(tags, "doproxy-delete:") {
					t.Errorf("a tag is left: %s", tags)
				}
			})
		})
	}
}

// allTags is DigitalOcean's list of tags.
func allTags(t *testing.T, c *agenttest.Cluster) string {
	t.Helper()
	r, err := http.NewRequestWithContext(context.Background(), http.MethodGet, c.Cloud.URL+"/v2/tags", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+dosim.DefaultToken)
	answer, err := c.Cloud.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("status %d: %v", answer.StatusCode, err)
	}
	return string(body)
}
