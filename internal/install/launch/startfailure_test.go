package launch

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func crashedPool() *pb.Pool {
	return &pb.Pool{Name: "pools/web", Desired: new(int32(1)), StartFailure: &pb.StartFailure{Message: "exited with code 2", Log: []string{"KeyError"}}}
}

func TestStartFailureEndsLaunch(t *testing.T) {
	p := crashedPool()
	if p.Starting = 1; hasFailedToStart(p) {
		t.Error("the pool has failed, although another droplet may still start")
	}

	w := newWorld(t, dosim.Options{})
	w.shell.pools = []*pb.Pool{crashedPool()}
	_, errs, code := w.run(t.Context(), "--yes", "--nodes", "1", w.file(poolFile("")))
	if code != cli.ExitRefused || !strings.Contains(errs, "pool web: exited with code 2\n  | KeyError\n  fix: correct ") {
		t.Errorf("exit code %d: %s", code, errs)
	}
	checkCount(t, errs, "again to resume", 0)
}
