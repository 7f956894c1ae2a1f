//go:build e2e && linux

package programs

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/stead-io/stead/tests/cluster"
)

// sandboxKeys are few, since these programs are large.
var sandboxKeys = []string{"first", "second"}

// tenant is how clients use the program of one key.
type tenant interface {
	put(key, word string) error
	read(key string) (string, error)
}

type sandboxUsers struct{ tenant }

func (u sandboxUsers) write(client int, word string) ([]fact, error) {
	key := sandboxKeys[client%len(sandboxKeys)]
	return []fact{{key, word}}, u.put(key, word)
}

// startSandboxed has the first key installed by a shell command, and copies it to the other.
func startSandboxed(t *testing.T, install string, sidecar ...string) *site {
	need(t, "install the package bubblewrap", "bwrap", "--version")
	s := startSite(t, setup{control: []string{"--keys", "host:{key}.localhost"},
		sidecar: append([]string{"--per-key", "--allow-exec", "--sandbox", "--confine"}, sidecar...)})
	s.stead("keys", "create", sandboxKeys[0])
	s.stead("keys", "exec", sandboxKeys[0], "--", "sh", "-ec", install)
	s.stead("keys", "copy", sandboxKeys[0], sandboxKeys[1])
	return s
}

// trySandboxed takes a program through the faults. Then its keys sleep, and a copy must have all of its source, and leave that alone.
func (s *site) trySandboxed(program tenant) {
	(&trial{site: s, users: sandboxUsers{program}}).run()
	words := func(key string) (words []string) {
		s.await("the words of "+key, func() bool {
			text, err := program.read(key)
			words = slices.Sorted(strings.FieldsSeq(text))
			return err == nil
		})
		return words
	}
	const word = "c9w9"
	source := sandboxKeys[0]
	before := words(source)
	s.stead("keys", "copy", source, "copy")
	s.await("a write to the copy", func() bool { return program.put("copy", word) == nil })
	s.stead("keys", "restart", "--all")
	if after := words(source); !slices.Equal(after, before) {
		s.t.Errorf("the source had %v, and has %v", before, after)
	}
	copied := words("copy")
	if lost := slices.DeleteFunc(append(before, word), func(word string) bool { return slices.Contains(copied, word) }); len(lost) > 0 {
		s.t.Errorf("the copy lacks %v", lost)
	}
}

var wordPattern = regexp.MustCompile(`(?i)\bc\d+w\d+\b`)

// wordsAt returns the words in a response.
func (s *site) wordsAt(key, path string) (string, error) {
	text, err := s.get(key, path)
	return strings.ToLower(strings.Join(wordPattern.FindAllString(text, -1), " ")), err
}

func (s *site) postText(key, path, body string, status int) (string, error) {
	return do(s.toTenant(key, http.MethodPost, path, strings.NewReader(body), "Content-Type", "application/json"), status)
}

// TestSandboxMediaWiki has an installer that stores the path of its databases.
func TestSandboxMediaWiki(t *testing.T) {
	need(t, "install the packages mediawiki, php-cli and php-sqlite3", "php", "-l", "/usr/share/mediawiki/api.php")
	s := startSandboxed(t, `php /usr/share/mediawiki/maintenance/install.php --dbtype sqlite --dbpath /data/db --confpath /data --scriptpath "" \
		--server http://wiki.localhost --pass "a long passphrase" Wiki Admin; echo '$wgRateLimits = []; $wgCacheDirectory = "/data/cache";' >>LocalSettings.php`,
		"--shared", "/var/lib/mediawiki", "--exclude", "cache/", "--env", "MW_CONFIG_FILE={data}/LocalSettings.php",
		"--", "php", "-S", "127.0.0.1:{port}", "-t", "/usr/share/mediawiki")
	s.trySandboxed(mediaWiki{s})
}

type mediaWiki struct{ *site }

func (w mediaWiki) put(key, word string) error {
	text, err := w.postForm(key, "/api.php", url.Values{"action": {"edit"}, "format": {"json"}, "title": {word}, "text": {word}, "token": {`+\`}}, http.StatusOK)
	if err == nil && !strings.Contains(text, `"Success"`) {
		err = refusal{errors.New(text)}
	}
	return err
}

func (w mediaWiki) read(key string) (string, error) {
	return w.wordsAt(key, "/api.php?action=query&list=allpages&aplimit=500&format=json")
}

// TestSandboxJupyter starts kernels, which have sessions and ports of their own. They write the files.
func TestSandboxJupyter(t *testing.T) {
	need(t, "install the packages jupyter-server and python3-ipykernel", "/usr/bin/python3", "-c", "import jupyter_server, ipykernel")
	s := startSandboxed(t, "mkdir notes", "--more-ports", "--env", "PATH=/usr/bin", "--env", "JUPYTER_RUNTIME_DIR=/tmp", "--", "/usr/bin/jupyter-server",
		"--ip=127.0.0.1", "--port={port}", "--ServerApp.root_dir={data}/notes", "--ServerApp.token=", "--ServerApp.disable_check_xsrf=True",
		"--ServerApp.allow_remote_access=True")
	s.trySandboxed(jupyter{s, new(sync.Mutex)})
}

type jupyter struct {
	*site
	turn *sync.Mutex // so that a key gets one kernel
}

func (j jupyter) put(key, word string) error {
	j.turn.Lock()
	defer j.turn.Unlock()
	text, err := j.get(key, "/api/kernels")
	if err == nil && !strings.Contains(text, `"id"`) {
		text, err = j.postText(key, "/api/kernels", "{}", http.StatusCreated)
	}
	if err != nil {
		return err
	}
	path := "/api/kernels/" + regexp.MustCompile(`"id": "([^"]+)`).FindStringSubmatch(text)[1] + "/channels?session_id=" + word
	socket, _, err := websocket.DefaultDialer.Dial("ws://"+j.ProxyAddrs[0]+path, http.Header{"Host": {key + ".localhost"}})
	if err != nil {
		return err
	}
	defer socket.Close()
	request := fmt.Sprintf(`{"channel": "shell", "parent_header": {}, "metadata": {}, "content": {"code": "open('/data/notes/%s', 'w').close()",
		"silent": true}, "header": {"msg_id": "%[1]s", "session": "%[1]s", "msg_type": "execute_request", "version": "5.3"}}`, word)
	err = errors.Join(socket.SetReadDeadline(time.Now().Add(cluster.Timeout)), socket.WriteMessage(websocket.TextMessage, []byte(request)))
	for err == nil {
		var message struct {
			Channel string
			Content struct{ Status json.RawMessage }
		}
		if err = socket.ReadJSON(&message); message.Channel == "shell" && string(message.Content.Status) == `"ok"` {
			return nil
		} else if message.Channel == "shell" {
			return refusal{fmt.Errorf("the kernel says %s", message.Content.Status)}
		}
	}
	return err
}

func (j jupyter) read(key string) (string, error) { return j.wordsAt(key, "/api/contents") }

// TestSandboxNodeRED replaces its file of flows at each change. It listens before it has read them.
func TestSandboxNodeRED(t *testing.T) {
	modules := testdata(t, "node/node_modules")
	need(t, "make programs installs Node-RED", "node", "--check", modules+"/node-red/red.js")
	s := startSandboxed(t, `echo 'module.exports = { flowFile: "flows.json", uiHost: "127.0.0.1", telemetry: { enabled: false } }' >settings.js`,
		"--shared", modules, "--wait-for-saves", "100ms", "--health", "/flow/global",
		"--", "node", modules+"/node-red/red.js", "--userDir", "{data}", "--port", "{port}")
	s.trySandboxed(nodeRED{s})
}

type nodeRED struct{ *site }

func (n nodeRED) put(key, word string) error {
	_, err := n.postText(key, "/flow", `{"nodes": [], "label": "`+word+`"}`, http.StatusOK)
	return err
}

func (n nodeRED) read(key string) (string, error) { return n.wordsAt(key, "/flows") }

// TestSandboxSupervisord runs DokuWiki in a process group of its own.
func TestSandboxSupervisord(t *testing.T) {
	need(t, "install the package supervisor", "supervisord", "--version")
	code, template := cluster.Share(t, testdata(t, "sandbox")), cluster.Share(t, dokuWikiTemplate(t))
	s := startSandboxed(t, "true", "--shared", code, "--shared", "/var/lib/dokuwiki", "--template", template, "--exclude", "data/cache/*",
		"--", "supervisord", "-c", code+"/supervisord.conf")
	s.trySandboxed(wikiUsers{s})
}

// TestSandboxPostgreSQL adds rows to a table of 200 MB. Each request has a process that opens the table and the log, and ends.
func TestSandboxPostgreSQL(t *testing.T) {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(servers) == 0 {
		t.Fatal("install the package postgresql")
	}
	need(t, "install the package php-pgsql", "php", "--ri", "pgsql")
	code := cluster.Share(t, testdata(t, "sandbox"))
	s := startSandboxed(t, `initdb --no-locale; printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '/tmp'" 'max_wal_size = 32MB' \
		'min_wal_size = 32MB' >>pg/postgresql.conf
		echo "CREATE TABLE notes AS SELECT NULL::text word, repeat(md5(i::text), 30) pad FROM generate_series(1, 200000) i" | postgres --single postgres`,
		"--shared", code, "--env", "PATH=/usr/bin:"+servers[0], "--env", "PGDATA={data}/pg", "--exclude", "postmaster.pid", "--health", "/",
		"--", "sh", "-c", "rm -f $PGDATA/postmaster.pid; php -S 127.0.0.1:{port} "+code+"/notes.php & exec postgres")
	s.trySandboxed(postgreSQL{s})
}

type postgreSQL struct{ *site }

func (p postgreSQL) put(key, word string) error {
	_, err := p.postText(key, "/", word, http.StatusOK)
	return err
}

func (p postgreSQL) read(key string) (string, error) { return p.get(key, "/words") }
