//go:build e2e && linux

package ordinary

import "fmt"

// etcd preallocates two logs of 64 MB, and writes its database in place.
var etcd = program{
	name:  "etcd",
	needs: []string{"etcd", "etcdctl"},
	serve: `
		cd $TMPDIR
		exec etcd --data-dir $DATA/etcd --logger zap --log-level error ` + etcdMember + ` \
			--listen-peer-urls unix://peer:0 \
			--listen-client-urls http://127.0.0.1:$PORT \
			--advertise-client-urls http://127.0.0.1:$PORT`,
	health:    "/health",
	noteBytes: 16 << 10,
	newUser:   func(c *client) user { return etcdUser{c} },
}

// etcdMember has a Unix socket for peers, so that copies on one machine need no further port.
const etcdMember = "--name only --initial-cluster only=unix://peer:0 --initial-advertise-peer-urls unix://peer:0"

type etcdUser struct{ *client }

func (etcdUser) install() {}

func (u etcdUser) create(id int, text string) {
	u.postJSON("/v3/kv/put", object{"key": u.name(id), "value": []byte(text)})
}

func (u etcdUser) edit(id int, text string) { u.create(id, text) }

func (u etcdUser) read(id int) string {
	var found struct{ KVs []struct{ Value []byte } }
	u.decode(u.postJSON("/v3/kv/range", object{"key": u.name(id)}), &found)
	if len(found.KVs) == 0 {
		return ""
	}
	return string(found.KVs[0].Value)
}

func (u etcdUser) remove(id int) { u.postJSON("/v3/kv/deleterange", object{"key": u.name(id)}) }

func (u etcdUser) cleanUp() {
	var status struct{ Header struct{ Revision string } }
	u.decode(u.postJSON("/v3/maintenance/status", object{}), &status)
	u.postJSON("/v3/kv/compaction", object{"revision": status.Header.Revision, "physical": true})
	u.postJSON("/v3/maintenance/defragment", object{})
}

func (u etcdUser) backUp() { u.exec(`cp etcd/member/snap/db backup.db`) }

func (u etcdUser) restore() {
	u.exec(`
		rm -r etcd
		etcdctl snapshot restore backup.db --skip-hash-check --data-dir etcd ` + etcdMember)
}

func (etcdUser) name(id int) []byte { return fmt.Append(nil, "note", id) }
