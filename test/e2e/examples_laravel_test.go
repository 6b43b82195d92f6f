package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// TestExampleLaravel takes the example through a deploy, a broken release and a rollback. Every request, job and scheduled run must happen
// exactly once. The queue worker is busy most of the time, and exits every 90 seconds instead of every hour.
//
//test:tier release
//test:part examples
func TestExampleLaravel(t *testing.T) {
	e := laravelExample{newExample(t, "laravel")}
	e.startDatabases()
	e.write("secrets.env", "APP_KEY=not-for-production-0123456789abc\n"+e.addDatabaseUser("laravel"))
	e.pushVersion("v1", nil)
	e.launch(e.poolFile("--max-time=3600", "--max-time=90"))
	firstMinute := e.nextMinute()
	visitors := e.visit("/visits", 3)
	stopOrders := e.placeOrders()
	defer stopOrders()
	e.wantRelease("v1")
	if err := post(e.client, "https://"+site+"/missing"); !errors.Is(err, refusal(http.StatusNotFound)) {
		t.Errorf("got %v, want Laravel's page for status 404", err)
	}

	t.Log("a deploy with a migration")
	files := map[string]string{"var/www/html/database/migrations/2026_01_02_000000_add_note.php": laravelMigration}
	e.must("deploy", "web", e.pushVersion("v2", files))
	e.sql("SELECT count(note) FROM orders")
	e.wantRelease("v2")

	t.Log("a release that fails every request")
	const crash = `Billable" not found`
	files["var/www/html/app/Http/Controllers/ShopController.php"] = `<?php namespace App\Http\Controllers; class ShopController { use Billable; }`
	if out, _, err := e.until("", 0, "deploy", "web", e.pushVersion("broken", files)); err == nil || !strings.Contains(out, crash) {
		t.Errorf("got %v, want the deploy to fail with %q", err, crash)
	}
	e.wantRelease("v2")

	t.Log("a rollback")
	e.must("rollback", "web", "--to", "1")
	e.wantRelease("v1")

	lastMinute := e.nextMinute()
	visitors.end()
	orders := stopOrders()
	e.wantSQL("SELECT count(*) FROM visits", strconv.FormatInt(visitors.sent.Load(), 10))
	e.checkScheduledRuns(firstMinute, lastMinute)
	e.checkJobs(orders)
	if events := e.must("events"); strings.Contains(events, "deadline") {
		t.Errorf("a container did not stop before its deadline:\n%s", events)
	}
	e.must("status")
}

type laravelExample struct{ *example }

const laravelMigration = `<?php
return new class extends Illuminate\Database\Migrations\Migration {
    public function up(): void { Illuminate\Support\Facades\DB::statement('ALTER TABLE orders ADD note text'); }
};
`

func (e laravelExample) wantSQL(query, want string) {
	e.t.Helper()
	if got := e.sql(query); got != want {
		e.t.Errorf("%s: got %q, want %q", query, got, want)
	}
}

// nextMinute returns the next time at which the scheduled task is due.
func (e laravelExample) nextMinute() string {
	e.t.Helper()
	return e.sql("SELECT date_trunc('minute', now() AT TIME ZONE 'UTC') + '1 minute'")
}

// wantRelease checks the version that serves requests, and the one that ships the next three orders.
func (e laravelExample) wantRelease(version string) {
	e.t.Helper()
	last := e.sql("SELECT coalesce(max(id), 0) FROM orders")
	e.mustServe("shop " + version + " at https://" + site + "\n")
	e.awaitSQL("SELECT count(*) FROM orders WHERE id - "+last+" BETWEEN 1 AND 3 AND shipped_by = '"+version+"'", "3")
}

// checkScheduledRuns wants one report for each minute from first to last.
func (e laravelExample) checkScheduledRuns(first, last string) {
	e.t.Helper()
	e.awaitSQL("SELECT max(due_at) >= '"+last+"' FROM reports", "t")
	runs := fmt.Sprintf(`(SELECT minute, (SELECT count(*) FROM reports WHERE due_at = minute) AS runs
		FROM generate_series(timestamp '%s', '%s', '1 minute') AS minute) AS minutes`, first, last)
	e.wantSQL("SELECT minute, runs FROM "+runs+" WHERE runs <> 1", "")
	e.t.Logf("%s scheduled runs", e.sql("SELECT sum(runs) FROM "+runs))
}

// checkJobs wants each order shipped once, when the queue is empty.
func (e laravelExample) checkJobs(orders int) {
	e.t.Helper()
	e.awaitSQL("SELECT count(*) FROM jobs", "0")
	e.wantSQL("SELECT count(*) FROM orders", strconv.Itoa(orders))
	e.wantSQL("SELECT id, shipments, shipped_by FROM orders WHERE shipments <> 1 OR shipped_by = 'broken'", "")
	e.wantSQL("SELECT left(exception, 200) FROM failed_jobs", "")
	e.t.Logf("%d orders were shipped", orders)
}
