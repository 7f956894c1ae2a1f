//go:build e2e && linux

package ordinary

import (
	"fmt"
	"net/url"
	"os"
	"testing"
)

// dokuWiki keeps pages, their history, an index and locks in plain files. Each request begins a session. A job deletes the expired sessions,
// as Debian's timer for PHP does.
var dokuWiki = program{
	name:  "dokuwiki",
	needs: []string{"php", "/usr/share/dokuwiki/bin/indexer.php"},
	prepare: func(t *testing.T, shared string) {
		must(t, os.CopyFS(shared, os.DirFS("../programs/testdata/dokuwiki")))
	},
	serve: `
		while sleep 3; do
			find $DATA/data/sessions -type f ! -newermt '6 seconds ago' -delete
		done &
		exec php -q -S 127.0.0.1:$PORT -t /usr/share/dokuwiki \
			-d auto_prepend_file=$DATA/conf/preload.php \
			-d session.save_path=$DATA/data/sessions`,
	flags:     []string{"--shared", "/var/lib/dokuwiki/lib", "--exclude", "data/cache/*"},
	noteBytes: 8 << 10,
	newUser:   func(c *client) user { return dokuWikiUser{c} },
}

type dokuWikiUser struct{ *client }

// install turns off the search for spam, which random letters would match now and then, and the lookup of clients' names.
func (u dokuWikiUser) install() {
	u.exec(`
		cp -r $SHARED/conf conf
		echo '$conf["usewordblock"] = 0;' >>conf/local.php
		echo '$conf["dnslookups"] = 0;' >>conf/local.php
		echo '$conf["send404"] = 1;' >>conf/local.php
		mkdir data
		cd data
		mkdir attic cache index locks log media media_attic media_meta meta pages sessions tmp`)
}

// create also runs the background tasks, as a browser does when it shows the page.
func (u dokuWikiUser) create(id int, text string) {
	u.postForm("/doku.php", url.Values{"id": {u.page(id)}, "do[save]": {"1"}, "wikitext": {text}})
	u.get("/lib/exe/taskrunner.php?id=" + u.page(id))
}

func (u dokuWikiUser) edit(id int, text string) { u.create(id, text) }
func (u dokuWikiUser) read(id int) string       { return u.find("/doku.php?do=export_raw&id=" + u.page(id)) }
func (u dokuWikiUser) remove(id int)            { u.create(id, "") }

// cleanUp, backUp and restore use the shell, because DokuWiki leaves these tasks to its operator.
func (u dokuWikiUser) cleanUp() { u.exec(`find data/attic data/cache data/locks -mindepth 1 -delete`) }
func (u dokuWikiUser) backUp()  { u.exec(`tar -czf backup.tar.gz conf data`) }

func (u dokuWikiUser) restore() {
	u.exec(`
		rm -r conf data
		tar -xzf backup.tar.gz`)
}

func (dokuWikiUser) page(id int) string { return fmt.Sprint("note", id) }
