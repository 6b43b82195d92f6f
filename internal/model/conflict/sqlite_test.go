package conflict

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestSQLiteIsNotKept(t *testing.T) {
	for value, want := range map[string]int{"sqlite:///a.db": 1, "/data/a.sqlite3": 1, "sqlite:///:memory:": 0, "postgres://db/a": 0} {
		pool := inventory.PoolSpec{Name: "web"}
		pool.Template.Container = &inventory.Container{Env: map[string]string{"DATABASE_URL": value}}
		if got := FindInContainer(&pool); len(got) != want {
			t.Errorf("%s: got %v, want %d warnings", value, got, want)
		}
	}
}
