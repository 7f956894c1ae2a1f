//go:build e2e && linux

package ordinary

import (
	"fmt"
	"net/http"
	"strings"
)

// redis appends each write to a log, which a child process rewrites. Webdis gives it an HTTP interface.
var redis = program{
	name:  "redis",
	needs: []string{"redis-server", "redis-cli", "webdis"},
	serve: `
		cd $TMPDIR
		cat >webdis.json <<-END
			{"redis_host": "$TMPDIR/redis", "http_host": "127.0.0.1", "http_port": $PORT, "threads": 1, "logfile": "/dev/null"}
		END
		redis-server --port 0 --unixsocket $TMPDIR/redis --dir $DATA --save '' \
			--appendonly yes --appendfsync always --enable-debug-command local &
		until redis-cli -s redis ping 2>&1 | grep -q PONG; do sleep 0.05; done
		webdis webdis.json &
		trap 'wait; exit 0' TERM
		wait`,
	health:    "/PING",
	noteBytes: 16 << 10,
	newUser:   func(c *client) user { return redisUser{c} },
}

type redisUser struct{ *client }

func (redisUser) install() {}

func (u redisUser) create(id int, text string) { u.command(fmt.Sprintf("SET/%d/%s", id, text)) }
func (u redisUser) edit(id int, text string)   { u.create(id, text) }

func (u redisUser) read(id int) string {
	var reply struct{ Get string }
	u.decode(u.get(fmt.Sprint("/GET/", id)), &reply)
	return reply.Get
}

func (u redisUser) remove(id int) { u.command(fmt.Sprint("DEL/", id)) }

func (u redisUser) cleanUp() {
	u.awaitLine("Background AOF rewrite finished successfully", func() { u.command("BGREWRITEAOF") })
}

func (u redisUser) backUp() {
	u.awaitLine("Background saving terminated with success", func() { u.command("BGSAVE") })
}

// restore loads the snapshot, and then rewrites the log, which still has the later writes.
func (u redisUser) restore() {
	u.command("DEBUG/RELOAD/NOSAVE")
	u.cleanUp()
}

// command looks into the reply, because Webdis sends an error of Redis with the status 200.
func (u redisUser) command(words string) {
	reply := u.send(request{method: http.MethodPost, path: "/", body: words})
	if strings.Contains(reply, "[false,") {
		u.fail(fmt.Errorf("%.40s: %s", words, reply))
	}
}
