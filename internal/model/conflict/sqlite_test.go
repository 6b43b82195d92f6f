package conflict

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestSQLiteIsNotKept(t *testing.T) {
	for value, want := range map[string]int{"sqlite:///a.db": 1, "/data/a.sqlite3": 1, "sqlite:///:memory:": 0, "postgres://db/a": 0} {
		var pool inventory.Pool
		pool.Template.Container = &inventory.Container{Env: map[string]string{"DATABASE_URL": value}}
		if got := FindRisks(inventory.NewState(), &pool); len(got) != want {
			t.Errorf("%s: got %v, want %d warnings", value, got, want)
		}
	}
}
