package e2e

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
)

const postgresPort = "25060"

func (e *example) startDatabases() {
	host, data := machine.HubAddress.String(), e.home+"/postgres"
	e.hub.Run("unshare", e.server("initdb", "--no-sync", "--username=postgres", "--encoding=UTF8", "--no-locale", data)...)
	e.write("postgres/pg_hba.conf", "local all all trust\nhost all all all scram-sha-256\n") //nolint:dupword // PostgreSQL's syntax
	e.serve(postgresPort, "postgres", "-D", data, "-F", "-h", host, "-p", postgresPort, "-k", e.home)
	e.serve("6379", "redis-server", "--bind", host, "--protected-mode", "no", "--save", "")
	eventually(e.t, "PostgreSQL is ready", func() error {
		return e.hub.Command(e.t.Context(), "unshare", e.server("pg_isready", "-h", e.home, "-p", postgresPort, "-U", "postgres")...).Run()
	})
}

// addDatabaseUser returns the user's line for a secrets file.
func (e *example) addDatabaseUser(name string) string {
	e.sql(fmt.Sprintf("CREATE USER %s SUPERUSER PASSWORD '%[1]s-password'", name))
	return fmt.Sprintf("DATABASE_URL=postgres://%s:%[1]s-password@db.example.com:%s/postgres\n", name, postgresPort)
}

func (e *example) sql(query string) string {
	e.t.Helper()
	return e.hub.Run("unshare", e.server("psql", "-h", e.home, "-p", postgresPort, "-U", "postgres", "-Atc", query)...)
}

func (e *example) awaitSQL(query, want string) {
	e.t.Helper()
	eventually(e.t, query, func() error {
		if got := e.sql(query); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// placeOrders keeps the worker busy for part of the time. The function that it returns stops that, and counts the accepted orders.
func (e *example) placeOrders() func() int {
	ctx, cancel := context.WithTimeout(e.t.Context(), time.Hour)
	var wg sync.WaitGroup
	accepted := 0
	wg.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(3 * time.Second) {
			if err := post(e.client, "https://"+site+"/orders"); err != nil {
				e.t.Errorf("an order failed: %v", err)
			} else {
				accepted++
			}
		}
	})
	return func() int { cancel(); wg.Wait(); return accepted }
}
