//go:build e2e

package e2e

import "slices"

// notRun lists the shell blocks of the docs that are not run, by page and in order. Each has a line <!-- not run:
// REASON --> before it. The list makes sure that a block is not marked by accident. README and the tutorial are in notRunFirstPages.
var notRun = map[string][]string{
	"docs/services/alarms.md":           {"needs a cluster of state managed", "needs a cluster of state managed", "needs a service behind a sidecar", "does not end; TestReservations runs it", "TestReservations runs it", "needs a service behind a sidecar"},
	"docs/internals/testing.md":         {"it takes ten minutes"},
	"docs/operating/archive/README.md":  {"needs a bucket"},
	"docs/operating/archive/drills.md":  {"it needs a cluster with an archive"},
	"docs/operating/archive/export.md":  {"it needs a bucket"},
	"docs/operating/archive/restore.md": {"needs an archive", "TestRestoreAll runs it"},
	"docs/operating/archive/rotate.md":  {"TestArchiveRotation runs it"},
	"docs/operating/archive/bucket.md":  {"needs a Kubernetes cluster"},
	"docs/operating/archive/watch.md":   {"needs a cluster with an archive", "needs a cluster with an archive"},
	"docs/operating/archive/rebuild.md": {"needs an archive whose cluster is lost"},
	"docs/operating/backup.md":          {"TestTotalLoss runs it", "undoes what is shown elsewhere", "needs a majority that is lost", "needs the files of an old service", "needs a cluster with databases"},
	"docs/operating/balance.md":         {"needs a cluster of state managed", "needs more nodes"},
	"docs/operating/changes.md":         {"exit codes of its own", "exit codes of its own"},
	"docs/operating/damage.md":          {"needs a cluster of state managed", "needs a cluster with --per-key", "needs a file that was set aside", "needs replicas that differ"},
	"docs/operating/domains.md":         {"TestDomains runs such commands"},
	"docs/operating/direct.md":          {"TestDirectClients tries these clients"},
	"docs/operating/dns.md":             {"needs root"},
	"docs/operating/hosting.md":         {"needs a cluster with --per-key"},
	"docs/operating/install.md":         {"TestSetup runs it", "TestSetupLosesTwoOfThree runs it"},
	"docs/reference/by-hand.md":         {"TestInstall runs it", "TestInstall runs it", "TestInstall runs it", "TestInstall runs it", "TestImage runs it"},
	"docs/operating/keys/README.md":     {"TestMoveTenant runs these commands"},
	"docs/operating/keys/copy.md":       {"needs a cluster that has these keys"},
	"docs/operating/keys/delete.md":     {"needs a cluster with these keys"},
	"docs/operating/keys/jobs.md":       {"needs a service with this path"},
	"docs/operating/keys/limits.md":     {"it would limit the keys of other examples"},
	"docs/operating/keys/see.md":        {"needs a cluster with tenants"},
	"docs/operating/keys/sql.md":        {"it needs a service with these tables"},
	"docs/services/other-keys.md":       {"needs a service behind a sidecar"},
	"docs/operating/kubernetes.md":      slices.Repeat([]string{"needs a Kubernetes cluster"}, 5),
	"docs/operating/members.md":         {"needs another machine"},
	"docs/operating/monitoring.md":      {"does not end"},
	"docs/operating/nodes.md":           {"needs several machines with systemd", "needs a cluster of state managed"},
	"docs/operating/security.md":        {"needs a cluster with TLS", "needs tokens"},
	"docs/operating/troubleshooting.md": {"needs a suspended key", "needs a cluster of state managed", "needs a cluster of state managed"},
	"docs/reference/events.md":          {"does not end", "needs a webhook"},
	"docs/services/files.md":            {"TestDjangoUploads runs such a service"},
	"docs/services/hooks.md":            {"starts a cluster of another kind; TestHooksMove runs one"},
	"docs/services/images.md":           {"TestDevImage runs such a command", "TestSetupImage runs it", "TestImagesNeedNoRegistry runs such commands"},
	"docs/services/memory.md":           {"does not end; TestSessionsSurvive runs the example", "needs a service behind a sidecar", "needs a service behind a sidecar"},
	"docs/services/per-key.md":          {"needs PocketBase", "needs a cluster with --per-key", "needs a cluster with --per-key"},
	"docs/services/recipes.md":          {"TestPerKeyPocketBase runs it", "TestPerKeyDokuWiki runs it", "TestPerKeyFossil runs it", "TestPerKeyDatasette runs it", "TestPerKeyDjango runs it", "TestDjango runs it", "TestHocuspocus runs it", "TestSocketIO runs it"},
	"docs/services/releases.md":         slices.Repeat([]string{"TestReleases runs such commands"}, 3),
	"docs/services/sqlite.md":           {"needs a cluster; the next example is run", "TestNotesExample runs it", "TestNotesExample runs it", "needs root"},
	"docs/services/stateless.md":        {"needs a cluster of state none", "needs a cluster of state none"},
}
