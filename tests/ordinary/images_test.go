//go:build e2e && linux

package ordinary

import (
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/tests/internal/images"
)

// imagePrograms have the habits of popular images, which their comments name. Each has the directory SHARED at /app.
var imagePrograms = []program{dokuWikiImage, nodeREDImage, radicaleImage, pocketBaseImage, redisImage, fossilImage, rcloneImage}

// dokuWikiImage has nginx in front of PHP, on port 80 and below tini. Its entrypoint changes owners, edits the image's files, and starts
// nginx before PHP is ready. Logs are links to /dev, and the volume has a link into the image.
var dokuWikiImage = dokuWiki.asImage(image{
	needs: []string{"nginx", "php-fpm8.2", "tini"},
	data:  "/var/www/wiki",
	config: v1.Config{
		Entrypoint: []string{"tini", "--", "/docker-entrypoint.sh"}, Cmd: []string{"nginx", "-g", "daemon off;"},
		ExposedPorts: set("80/tcp"), Volumes: set("/var/www/wiki"), StopSignal: "SIGQUIT",
	},
	build: func(b *images.Builder) {
		b.Base()
		b.Commands("nginx", "php-fpm8.2", "tini")
		b.Copy("/etc/nginx/fastcgi_params", "/usr/share/zoneinfo/UTC")
		for _, extension := range []string{"ctype", "opcache", "xml"} {
			paths, _ := filepath.Glob("/usr/lib/php/*/" + extension + ".so")
			b.Copy(paths...)
		}
		b.Directory("/var/lib/nginx", 0o755)
		b.Link("/var/log/nginx/access.log", "/dev/null")
		b.Link("/var/log/nginx/error.log", "/dev/stderr")
		b.EndLayer()
		b.Copy("/usr/share/dokuwiki", "/usr/share/php", "/etc/dokuwiki")
		b.EndLayer()
		b.Write("/etc/nginx/nginx.conf", dokuWikiNginx)
		b.Write("/etc/php/fpm.conf", dokuWikiPHP)
		b.Link("/var/www/wiki/templates", "/usr/share/dokuwiki/lib/tpl")
		b.Write("/docker-entrypoint.sh", `#!/bin/sh -e
			test -d /var/www/wiki/templates/dokuwiki
			chown -R www-data:www-data /var/www/wiki
			sed -i "s/@WORKERS@/${WORKERS:-1}/" /etc/nginx/nginx.conf
			php-fpm8.2 --no-php-ini -d extension=ctype -d extension=xml -d zend_extension=opcache --fpm-config /etc/php/fpm.conf &
			exec "$@"`)
	},
})

const dokuWikiNginx = `
	user www-data;
	worker_processes @WORKERS@;
	pid /var/run/nginx.pid;
	error_log /var/log/nginx/error.log;
	events {}
	http {
		access_log /var/log/nginx/access.log;
		server {
			listen 80;
			root /usr/share/dokuwiki;
			index doku.php;
			location ~ \.php$ {
				include fastcgi_params;
				fastcgi_param SCRIPT_FILENAME $request_filename;
				fastcgi_pass 127.0.0.1:9000;
			}
		}
	}`

const dokuWikiPHP = `[global]
daemonize = no
error_log = /proc/self/fd/2
[www]
user = www-data
listen = 127.0.0.1:9000
clear_env = no
pm = static
pm.max_children = 2
php_admin_value[auto_prepend_file] = /var/www/wiki/conf/preload.php
php_admin_value[session.save_path] = /var/www/wiki/data/sessions
`

// nodeREDImage has a USER by name, a relative entrypoint that passes SIGTERM on, and no VOLUME.
var nodeREDImage = nodeRED.asImage(image{
	data:   "/data",
	flags:  []string{"--volume", "/data"},
	config: v1.Config{Entrypoint: []string{"./entrypoint.sh"}, WorkingDir: "/app", User: "node-red", ExposedPorts: set("1880/tcp")},
	build: func(b *images.Builder) {
		b.Base()
		b.Commands("node")
		b.Copy("/usr/share/nodejs") // Debian's build loads parts of itself from there
		b.EndLayer()
		b.User("node-red", "1000")
		b.Directory("/data", 0o755) // as in the published image; a deploy warns of a volume that the image lacks
		b.Write("/app/entrypoint.sh", `#!/usr/bin/env bash
			trap 'kill $child; wait $child' TERM
			node node_modules/node-red/red.js --settings /app/settings.cjs --userDir /data "$@" &
			child=$!
			wait $child`)
	},
})

// radicaleImage has an entrypoint that runs itself again by gosu if it is root, and that changes only the owners that differ.
var radicaleImage = radicale.asImage(image{
	needs: []string{"gosu"},
	data:  "/var/lib/radicale",
	config: v1.Config{
		Entrypoint:   []string{"entrypoint"},
		Cmd:          []string{"radicale", "--config", "/etc/radicale.ini"},
		ExposedPorts: set("5232/tcp"), Volumes: set("/var/lib/radicale"),
	},
	build: func(b *images.Builder) {
		b.Base()
		b.Commands("gosu")
		b.Copy("/usr/bin/python3", "/usr/lib/python3.11")
		b.EndLayer()
		b.Packages("python3-radicale", "python3-dateutil", "python3-defusedxml", "python3-passlib", "python3-pkg-resources", "python3-vobject", "python3-six")
		b.Commands("radicale")
		b.User("radicale", "2999")
		b.Write("/etc/radicale.ini", "[server]\nhosts = 0.0.0.0:5232\n[auth]\ntype = none\n[rights]\ntype = authenticated\n"+
			"[storage]\nfilesystem_folder = /var/lib/radicale\nmax_sync_token_age = 1\n")
		b.Write("/usr/local/bin/entrypoint", `#!/bin/sh -e
			find /var/lib/radicale ! -user radicale -exec chown radicale {} +
			if [ "$(id -u)" = 0 ]; then
				exec gosu radicale "$0" "$@"
			fi
			exec "$@"`)
	},
})

// pocketBaseImage has a static binary, and no shell, library or list of users.
var pocketBaseImage = pocketBase.asImage(image{
	data: "/pb_data",
	config: v1.Config{
		Entrypoint: []string{"/app/pocketbase"}, Cmd: []string{"serve", "--dev=false", "--http", "0.0.0.0:8090", "--dir", "/pb_data"},
		ExposedPorts: set("8090/tcp"), Volumes: set("/pb_data"),
	},
	build: func(*images.Builder) {},
})

// redisImage has two servers that talk by TCP, two ports, and an entrypoint that always changes the user, by setpriv and by gosu.
var redisImage = redis.asImage(image{
	needs:  []string{"setpriv", "gosu"},
	data:   "/data",
	flags:  []string{"--port", "7379"},
	config: v1.Config{Cmd: []string{"/start"}, WorkingDir: "/data", ExposedPorts: set("6379/tcp", "7379/tcp"), Volumes: set("/data")},
	build: func(b *images.Builder) {
		b.Base()
		b.Commands("redis-server", "redis-cli", "webdis", "setpriv", "gosu")
		b.User("redis", "999")
		b.Write("/etc/webdis.json", `{"http_host": "0.0.0.0", "http_port": 7379, "threads": 1, "logfile": "/dev/null"}`)
		b.Write("/start", `#!/bin/sh -e
			chown -R redis:redis .
			setpriv --reuid redis --regid redis --clear-groups redis-server --save '' --appendonly yes --appendfsync always --enable-debug-command local &
			until redis-cli ping 2>&1 | grep -q PONG; do sleep 0.05; done
			exec gosu redis webdis /etc/webdis.json`)
	},
})

// fossilImage has a USER by number that /etc/passwd lacks, HOME and WORKDIR in the volume, a file that a later layer removes, and a
// command in the form of a shell, which does not pass signals on.
var fossilImage = fossil.asImage(image{
	data: "/museum",
	config: v1.Config{
		Cmd:  []string{"/bin/sh", "-c", "test ! -e /var/cache/build && fossil server --nojail notes.fossil; exit"},
		User: "499:499", WorkingDir: "/museum", Env: []string{"HOME=/museum", "REMOTE_USER=ann"},
		ExposedPorts: set("8080/tcp"), Volumes: set("/museum"),
	},
	build: func(b *images.Builder) {
		b.Base()
		b.Commands("fossil")
		b.Write("/var/cache/build/list", "")
		b.EndLayer()
		b.Remove("/var/cache/build")
	},
})

// rcloneImage has conda-forge's program with its loader and no shell. It has two volumes, one of them below /etc, and takes its command
// from the deploy.
var rcloneImage = rclone.asImage(image{
	data:   "/srv",
	flags:  []string{"--port", "8080", "--", "serve", "webdav", "/srv", "--addr", ":{port}", "--config", "/etc/rclone/rclone.conf", "--quiet"},
	config: v1.Config{Entrypoint: []string{"/app/rclone"}, Cmd: []string{"--help"}, Volumes: set("/etc/rclone", "/srv")},
	build:  func(b *images.Builder) { b.Write("/etc/rclone/rclone.conf", "") },
})

// asImage returns the program with an image. The copy without Stead still runs the script serve.
func (p program) asImage(i image) program {
	p.name += "-image"
	p.needs = slices.Concat(p.needs, i.needs, []string{"docker-registry"})
	p.image = &i
	return p
}

func set(names ...string) map[string]struct{} {
	all := make(map[string]struct{})
	for _, name := range names {
		all[name] = struct{}{}
	}
	return all
}
