package launch

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
)

func TestLaunchAcceptsFileOfInit(t *testing.T) {
	w, server := newWorld(t, dosim.Options{}), httptest.NewServer(registrysim.New(80))
	defer server.Close()
	w.registry = server.Listener.Addr().String()
	for _, flags := range [][]string{nil, {"--domain", "www.example.com", "--port", "3000"}} {
		file := filepath.Join(t.TempDir(), "pools.yml")
		if _, errs, code := w.doproxy(t.Context(), append([]string{"init", file, "--image", w.registry + "/nginx"}, flags...)...); code != 0 {
			t.Fatalf("init: got exit code %d, want 0: %s", code, errs)
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		out, errs := w.must("--dry-run", w.file(string(text)))
		if want := "With 2 droplets in the file's pools"; !strings.Contains(out, want) {
			t.Errorf("%q: got %s, want %q in it", flags, out, want)
		}
		if strings.Contains(errs, "warning") {
			t.Errorf("%q: got %s, want no warning", flags, errs)
		}
	}
}

func TestLaunchRejectsPoolWithoutSize(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	for size, want := range map[string]bool{"max: 5": true, "min: 1": false, "min: 0": false, "desired: 0": false} {
		_, errs, code := w.run(t.Context(), "--dry-run", w.file(strings.Replace(poolFile("backend: {}"), "min: 1", size, 1)))
		if got := code != 0 && strings.Contains(errs, "pool web: min: the default of 0 creates no droplets"); got != want {
			t.Errorf("%s: rejected is %t, want %t: %s", size, got, want, errs)
		}
	}
}
