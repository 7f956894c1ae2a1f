//go:build e2e && linux

package ordinary

import (
	"fmt"
	"net/http"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/tests/internal/images"
)

// serviceImages run several services each, and rely on what Docker gives a container. Only TestLifeOfImages runs them.
var serviceImages = []program{s6Image, supervisordImage, postgresImage, sessionsImage}

// serviceKills is how often their nodes are killed. Each kill leaves pid files, locks and unfinished logs in the volumes.
const serviceKills = 20

// s6Image has s6 as its init, behind the check of s6-overlay that it is process 1. Its service logs to /proc/1.
var s6Image = program{name: "s6", noteBytes: 4 << 10, newUser: nginx.newUser}.asImage(image{
	needs:  []string{"s6-svscan", "nginx"},
	data:   "/config",
	kills:  serviceKills,
	config: v1.Config{Entrypoint: []string{"/init"}, ExposedPorts: set("80/tcp"), Volumes: set("/config")},
	build: func(b *images.Builder) {
		b.Base()
		b.Commands("s6-svscan", "s6-supervise", "nginx")
		b.Directory("/var/lib/nginx", 0o755)
		b.Write("/init", `#!/bin/sh -e
			test $$ = 1 || { echo "fatal: can only run as pid 1" >&2; exit 100; }
			cp -r /etc/services.d /run/service
			exec s6-svscan /run/service`)
		b.Write("/etc/services.d/nginx/run", "#!/bin/sh -e\nexec nginx -e /proc/1/fd/2 -c /etc/nginx.conf")
		b.Write("/etc/nginx.conf", `daemon off; pid /run/nginx.pid; events {}
			http { access_log off; client_body_temp_path /config/incoming; server { listen 80; root /config; dav_methods PUT MKCOL; } }`)
	},
})

// supervisordImage has two services below supervisord, which insists on root. Its check knows when the second one has loaded its data.
var supervisordImage = program{name: "supervisord", noteBytes: redis.noteBytes, newUser: redis.newUser}.asImage(image{
	needs: []string{"supervisord", "redis-server", "webdis"},
	data:  "/data",
	flags: []string{"--user", "0"},
	kills: serviceKills,
	config: v1.Config{
		Cmd: []string{"supervisord", "-c", "/etc/supervisord.conf"}, WorkingDir: "/data", ExposedPorts: set("7379/tcp"), Volumes: set("/data"),
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", "redis-cli ping | grep -q PONG"}},
	},
	build: func(b *images.Builder) {
		b.Base()
		b.Copy("/usr/bin/python3", "/usr/lib/python3.11")
		modules, _ := filepath.Glob("/usr/lib/python3/dist-packages/supervisor*")
		b.Copy(modules...)
		b.Packages("python3-pkg-resources")
		b.Commands("supervisord", "redis-server", "redis-cli", "webdis")
		b.Write("/etc/webdis.json", `{"http_host": "0.0.0.0", "http_port": 7379, "threads": 1, "logfile": "/dev/null"}`)
		b.Write("/etc/supervisord.conf", supervisordSettings)
	},
})

const supervisordSettings = `[supervisord]
nodaemon = true
user = root
logfile = /dev/null
logfile_maxbytes = 0
pidfile = /run/supervisord.pid
[program:redis]
command = redis-server --save '' --appendonly yes --appendfsync always --enable-debug-command local
user = www-data
priority = 1
[program:webdis]
command = sh -c 'until redis-cli ping | grep -q PONG; do sleep 0.05; done; exec webdis /etc/webdis.json'
user = www-data
`

// postgresImage has PostgreSQL beside a web server that listens first. Its entrypoint leaves postmaster.pid alone, and only its HEALTHCHECK
// knows when the database is ready.
var postgresImage = program{name: "postgres", noteBytes: 2 << 10, newUser: func(c *client) user { return phpUser{nginxUser{c}} }}.asImage(image{
	needs: []string{"php", "psql"},
	data:  "/var/lib/postgresql",
	kills: serviceKills,
	config: v1.Config{
		Cmd: []string{"/start"}, Env: []string{"PGDATA=/var/lib/postgresql/data", "PGHOST=/tmp", "PGUSER=postgres"},
		ExposedPorts: set("80/tcp"), Volumes: set("/var/lib/postgresql"),
		Healthcheck: &v1.HealthConfig{Test: []string{"CMD", "psql", "-qc", "create table if not exists notes (id text primary key, text text)"}},
	},
	build: func(b *images.Builder) {
		addPHP(b)
		servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
		for _, server := range servers[:min(1, len(servers))] {
			bin := filepath.Dir(server)
			b.Copy(bin+"/../lib/plpgsql.so", bin+"/../lib/dict_snowball.so", "/usr/share/postgresql")
			for _, name := range []string{"postgres", "initdb", "psql"} {
				b.Copy(filepath.Join(bin, name))
				b.Link("/usr/local/bin/"+name, filepath.Join(bin, name))
			}
		}
		b.Write("/start", `#!/usr/bin/env bash
			set -e
			PHP_CLI_SERVER_WORKERS=4 php -n -q -S 0.0.0.0:80 /srv/index.php &
			test -e $PGDATA/PG_VERSION || initdb --username postgres --no-sync --locale C --wal-segsize 1
			postgres -k /tmp -c shared_buffers=16MB &
			trap 'kill -INT $!; wait $!; exit' TERM
			wait $!`)
		b.Write("/srv/index.php", postgresNotes)
	},
})

const postgresNotes = `<?php
$id = basename($_SERVER['REQUEST_URI']);
$text = base64_encode(file_get_contents('php://input'));
$query = $_SERVER['REQUEST_METHOD'] == 'PUT' ? "insert into notes values ('$id', '$text')" : "select text from notes where id = '$id'";
exec('psql -qAtc ' . escapeshellarg($query) . ' 2>&1', $lines, $status);
http_response_code($status == 0 ? 200 : 500);
echo $status == 0 ? base64_decode(implode($lines)) : implode($lines);
`

// sessionsImage keeps its user logged in by a session of PHP. BusyBox's crond runs a job each minute, which logs to /proc/1.
var sessionsImage = program{name: "sessions", noteBytes: 2 << 10, newUser: func(c *client) user { return sessionUser{nginxUser{c}} }}.asImage(image{
	needs:  []string{"php", "busybox"},
	data:   "/data",
	flags:  []string{"--user", "0", "--volume", "/data", "--volume", "/var/lib/php/sessions"},
	kills:  serviceKills,
	config: v1.Config{Cmd: []string{"/start"}, ExposedPorts: set("80/tcp"), Volumes: set("/data")},
	build: func(b *images.Builder) {
		addPHP(b)
		b.Commands("busybox")
		b.Directory("/var/lib/php/sessions", 0o755)
		b.Directory("/root", 0o700)
		b.Write("/etc/crontabs/root", "* * * * * echo the job runs > /proc/1/fd/1 && echo done > /data/job\n")
		b.Write("/start", `#!/bin/sh -e
			busybox crond -c /etc/crontabs
			exec php -n -q -d session.save_path=/var/lib/php/sessions -S 0.0.0.0:80 /srv/index.php`)
		b.Write("/srv/index.php", sessionNotes)
	},
})

const sessionNotes = `<?php
$name = basename($_SERVER['REQUEST_URI']);
if ($name == '') exit('a form');
session_start();
if ($name == 'login') {
	$_SESSION['user'] = 'ann';
	echo session_id();
} elseif (!isset($_SESSION['user'])) {
	http_response_code(403);
} elseif ($_SERVER['REQUEST_METHOD'] == 'PUT') {
	file_put_contents("/data/$name", file_get_contents('php://input'));
} elseif (is_file("/data/$name")) {
	readfile("/data/$name");
}
`

func addPHP(b *images.Builder) {
	b.Base()
	b.Commands("php")
	b.Copy("/usr/share/zoneinfo/UTC")
	b.EndLayer()
}

// phpUser puts and gets notes as the user of nginx does, but needs no directories.
type phpUser struct{ nginxUser }

func (phpUser) install() {}

// sessionUser logs in once.
type sessionUser struct{ nginxUser }

func (u sessionUser) install() {
	session := u.send(request{method: http.MethodPost, path: "/login"})
	u.header.Set("Cookie", fmt.Sprint("PHPSESSID=", session))
	u.await("the periodic job", func() bool { return u.get("/job") != "" })
}
