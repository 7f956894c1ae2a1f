//go:build e2e && linux

package ordinary

import (
	"encoding/json"
	"net/http"
	"os"
	"testing"
)

// nodeRED keeps all its flows in one file, which it replaces at each change. A note is a flow. It runs only as an image.
var nodeRED = program{
	name:  "node-red",
	needs: []string{"node", "npm"},
	prepare: func(t *testing.T, shared string) {
		const packages = "../programs/testdata/node/"
		mustRun(t, "", "cp", packages+"package.json", packages+"package-lock.json", shared)
		mustRun(t, shared, "npm", "ci", "--ignore-scripts", "--silent", "--no-audit", "--no-fund")
		must(t, os.WriteFile(shared+"/settings.cjs", []byte(nodeREDSettings), 0o644))
	},
	serve:     `exec node $SHARED/node_modules/node-red/red.js --settings $SHARED/settings.cjs --userDir $DATA --port $PORT`,
	health:    "/flow/global", // it listens before it has read its flows
	noteBytes: 2 << 10,
	newUser:   func(c *client) user { return &nodeREDUser{client: c, flows: make(map[int]string)} },
}

// nodeREDSettings keep it on loopback, and from asking for updates or modules.
const nodeREDSettings = `module.exports = {
	flowFile: "flows.json", uiHost: "127.0.0.1", credentialSecret: false,
	telemetry: { enabled: false, updateNotification: false }, externalModules: { autoInstall: false, palette: { allowInstall: false } },
}`

type nodeREDUser struct {
	*client
	flows  map[int]string // their ids, by note
	backup string
}

func (*nodeREDUser) install() {}

func (u *nodeREDUser) create(id int, text string) {
	var created struct{ ID string }
	u.decode(u.postJSON("/flow", u.flow(text)), &created)
	u.flows[id] = created.ID
}

func (u *nodeREDUser) edit(id int, text string) {
	body, _ := json.Marshal(u.flow(text)) // it has only strings
	u.send(request{method: http.MethodPut, path: "/flow/" + u.flows[id], body: string(body), header: contentType("application/json")})
}

func (u *nodeREDUser) read(id int) string {
	var flow struct{ Info string }
	u.decode(u.find("/flow/"+u.flows[id]), &flow)
	return flow.Info
}

func (u *nodeREDUser) remove(id int) { u.delete("/flow/" + u.flows[id]) }

func (*nodeREDUser) cleanUp() {}

func (u *nodeREDUser) backUp() { u.backup = u.get("/flows") }

func (u *nodeREDUser) restore() {
	u.send(request{method: http.MethodPost, path: "/flows", body: u.backup, header: contentType("application/json")})
}

func (*nodeREDUser) flow(text string) object {
	return object{"label": "note", "info": text, "nodes": []object{}}
}
