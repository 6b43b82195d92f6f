package e2e

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestExampleDjango follows the example's README under load. No request may fail, and every order must be shipped exactly once.
//
//test:tier release
//test:part examples
func TestExampleDjango(t *testing.T) {
	e := djangoExample{newExample(t, "django")}
	e.startDatabases()
	e.write("secrets.env", "SECRET_KEY=not-for-production\nREDIS_URL=redis://db.example.com\n"+e.addDatabaseUser("first"))
	e.pushVersion("v1", nil)
	file := e.poolFile("0 3 * * *", "* * * * *")
	e.launch(file)
	e.visit("/", 5)
	stopOrders := e.placeOrders()
	defer stopOrders()
	e.wantRelease("v1")

	t.Log("a deploy with a migration")
	files := map[string]string{"app/shop/migrations/0002_note.py": migration("0001_initial", "ALTER TABLE shop_order ADD note text")}
	e.must("deploy", "web", e.pushVersion("v2", files))
	e.sql("SELECT count(note) FROM shop_order")
	e.wantRelease("v2")
	e.checkConsole("v2 first")

	t.Log("an undo")
	e.must("rollout", "undo", "web")
	e.wantRelease("v1")

	t.Log("a failed migration")
	files["app/shop/migrations/0003_typo.py"] = migration("0002_note", "ALTER TABLE shop_order DROP nope")
	out, _, err := e.until("", 0, "deploy", "web", e.pushVersion("broken", files))
	if err == nil || !strings.Contains(out, `column "nope" of relation "shop_order" does not exist`) {
		t.Errorf("the deploy must fail with the database's error: %v", err)
	}
	e.wantRelease("v1")

	t.Log("a secret rotation, which the original file must not revert")
	e.must("secret", "set", "web", "-f", e.write("rotated.env", e.addDatabaseUser("second")))
	e.sql("ALTER ROLE first NOLOGIN")
	e.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'first'")
	e.must("apply", "-f", file)
	e.wantRelease("v1")

	e.checkConsole("v1 second")
	e.checkJob("shop v1 has ")

	orders := stopOrders()
	e.awaitSQL("SELECT count(*) FROM shop_order WHERE shipments <> 1 OR shipped_by = 'broken'", "0")
	e.awaitSQL("SELECT count(*) FROM shop_order", strconv.Itoa(orders))
	t.Logf("%d orders were shipped", orders)
	e.must("status")
}

type djangoExample struct{ *example }

func migration(after, sql string) string {
	return fmt.Sprintf(`from django.db import migrations
class Migration(migrations.Migration):
    dependencies = [("shop", %q)]
    operations = [migrations.RunSQL(%q)]
`, after, sql)
}

// wantRelease checks the version that serves requests, and the one that ships the next three orders.
func (e djangoExample) wantRelease(version string) {
	e.t.Helper()
	last := e.sql("SELECT coalesce(max(id), 0) FROM shop_order")
	e.mustServe("shop " + version + "\n")
	e.awaitSQL("SELECT count(*) FROM shop_order WHERE id - "+last+" BETWEEN 1 AND 3 AND shipped_by = '"+version+"'", "3")
}

// checkConsole types into Django's shell, which prints the version and the database user, and sets an exit code.
func (e djangoExample) checkConsole(want string) {
	e.t.Helper()
	for _, command := range []string{"exec web", "run web", "run worker"} {
		ctx, cancel := context.WithTimeout(e.t.Context(), 5*time.Minute)
		cmd := e.command(ctx, strings.Fields(command+" -- python3 manage.py shell")...)
		cmd.Stdin = strings.NewReader("from django.conf import settings; from django.db import connection; connection.connect(); " +
			"print(settings.VERSION, connection.connection.info.user); raise SystemExit(42)\n")
		out, err := cmd.CombinedOutput()
		cancel()
		if cmd.ProcessState.ExitCode() != 42 || !strings.Contains(string(out), want) {
			e.t.Errorf("doproxy %s: want %q and exit code 42, got %v:\n%s", command, want, err, out)
		}
	}
}

// checkJob checks the scheduled runs so far, and starts one with a CI token.
func (e djangoExample) checkJob(want string) {
	e.t.Helper()
	e.wantIn(e.must("jobs", "list", "web", "report"), want)
	ci := e.newCI()
	eventually(e.t, "the job runs between two scheduled runs", func() error {
		out, _, err := ci.until("", 0, "jobs", "run", "web", "report")
		if err == nil {
			e.wantIn(out, want)
		}
		return err
	})
}
