package scaffold

import (
	"cmp"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
)

var (
	prismaSQLite   = lazyregexp.New(`provider\s*=\s*sqlite`)
	djangoDatabase = lazyregexp.New(`backends\.(postg|mysql|oracle)|DATABASE_URL|dj_database_url|env\.db`)
	railsUploads   = lazyregexp.New(`active_storage\.service\s*=\s*:?local\b`)
)

// describeLocalData returns one warning about all data that the application keeps on its disk, or "".
func (a *App) describeLocalData(code fs.FS, image *image) string {
	places := slices.DeleteFunc(lists.Set(a.Source.Volumes, image.volumes), func(volume string) bool {
		return volume == "" || conflict.IsScratch(volume)
	})
	if a.usesSQLite(code, image) {
		places = append(places, "the SQLite database")
	}
	disk := a.laravelSetting(code, image, "config/filesystems.php", "FILESYSTEM_DISK")
	if slices.Contains([]string{"local", "public"}, disk) || railsUploads.MatchString(readCode(code, "config/environments/production.rb")) {
		places = append(places, "any local uploads")
	}

	if len(places) == 0 {
		return ""
	}
	return conflict.LocalData("the data in " + strings.Join(places, " and "))
}

// usesSQLite reports whether the production database is SQLite, as far as the files show.
func (a *App) usesSQLite(code fs.FS, image *image) bool {
	for name, value := range image.env {
		if !a.hasVariable(name) && conflict.IsSQLite(value) {
			return true
		}
	}
	for _, value := range a.Env {
		if conflict.IsSQLite(value) {
			return true
		}
	}

	switch a.Framework.Name {
	case "Rails":
		data, _ := fs.ReadFile(code, "config/database.yml") // as in readCode
		return !a.hasVariable("DATABASE_URL") && slices.Contains(manifest.RailsAdapters(string(data)), "sqlite3")
	case "Django":
		settings := readCode(code, "*/settings.py", "*/settings/*.py")
		return strings.Contains(settings, "backends.sqlite3") && !djangoDatabase.MatchString(settings)
	case "Laravel":
		return a.laravelSetting(code, image, "config/database.php", "DB_CONNECTION") == "sqlite"
	}
	return prismaSQLite.MatchString(readCode(code, "prisma/schema.prisma"))
}

// laravelSetting returns a variable, or else its default in one of Laravel's configuration files or in .env.example.
func (a *App) laravelSetting(code fs.FS, image *image, file, name string) string {
	if a.hasVariable(name) {
		return a.Env[name]
	}
	m := regexp.MustCompile(`\b` + name + `[,=] *(\w+)`).FindStringSubmatch(readCode(code, ".env.example", file))
	if m == nil {
		return image.env[name]
	}
	return cmp.Or(image.env[name], m[1])
}
