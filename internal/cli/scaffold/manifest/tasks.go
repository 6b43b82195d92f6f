package manifest

import "github.com/doproxy/doproxy/internal/model/lazyregexp"

// Procfiles and Compose files list one-off tasks beside workers. A worker is restarted whenever it exits, so a process becomes one only
// if something shows that it keeps running.
var (
	migrationName = lazyregexp.New(`migrat|^release$`)
	oneOffName    = lazyregexp.New(`^(console|shell|rake|tests?|seed|setup|postdeploy)$`)
	workerWord    = lazyregexp.New(`(?i)worker|celery|sidekiq|resque|horizon|dramatiq|huey|qcluster|consume|` +
		`(\b|_)(work|queues?|jobs?|clock|scheduler|beat|cron|listener|daemon|bot)(\b|_)`)
	destructiveWord = lazyregexp.New(`(?i)(\b|_)(down|downgrade|rollback|revert|undo|redo|reset|drop|(re)?fresh|purge|clear|flush)(\b|_)`)
	// reloadTask matches the frameworks' tasks that replace a database's tables or rows.
	reloadTask = lazyregexp.New(`(?i)(fixtures|schema|structure):load|db:setup|loaddata|data-loss|flyway.* clean\b|` +
		`VERSION=0\b|migrate \w+ zero\b|prisma migrate dev\b|` +
		`(\b|_)(wipe|truncate|replant|recreate|dropall|dropdb)(\b|_)`)
)

const fixDoubtful = "may be a one-off task for `doproxy run`; if it keeps running, add a pool as in `doproxy help workers`"

func seemsDestructive(p Process) bool {
	return destructiveWord.MatchString(p.Name + " " + p.Command.Line())
}

func seemsToLoseData(p Process) bool {
	return seemsDestructive(p) || reloadTask.MatchString(p.Command.Line())
}

func seemsWorker(p Process) bool {
	return workerWord.MatchString(p.Name+" "+p.Command.Line()) && !seemsDestructive(p)
}
