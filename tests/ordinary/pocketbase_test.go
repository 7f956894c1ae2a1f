//go:build e2e && linux

package ordinary

import (
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
)

// pocketBase has two SQLite databases, and a directory for each upload. It deletes uploads after its response. To restore a backup, it
// replaces all its files and executes itself again.
var pocketBase = program{
	name: "pocketbase",
	prepare: func(t *testing.T, shared string) {
		mustRun(t, "../programs/testdata/pocketbase", "env", "CGO_ENABLED=0", "go", "build", "-o", shared+"/pocketbase")
	},
	serve:     `exec $SHARED/pocketbase serve --dev=false --http 127.0.0.1:$PORT --dir $DATA`,
	noteBytes: 64 << 10,
	newUser:   func(c *client) user { return pocketBaseUser{c} },
}

const pocketBaseRecords = "/api/collections/notes/records"

type pocketBaseUser struct{ *client }

func (u pocketBaseUser) install() {
	if err := u.host.execProgram("$SHARED/pocketbase", "superuser", "upsert", "ann@example.com", "long enough", "--dev=false", "--dir", "$DATA"); err != nil {
		u.fail(err)
	}
	var login struct{ Token string }
	credentials := object{"identity": "ann@example.com", "password": "long enough"}
	u.decode(u.postJSON("/api/collections/_superusers/auth-with-password", credentials), &login)
	u.header.Set("Authorization", login.Token)
	u.postJSON("/api/collections", object{"name": "notes", "fields": []object{{"name": "file", "type": "file"}}})
}

func (u pocketBaseUser) create(id int, text string) {
	u.upload(http.MethodPost, pocketBaseRecords, id, text)
}
func (u pocketBaseUser) edit(id int, text string) { u.upload(http.MethodPatch, u.path(id), id, text) }

func (u pocketBaseUser) upload(method, path string, id int, text string) {
	var body strings.Builder // it returns no errors
	form := multipart.NewWriter(&body)
	_ = form.WriteField("id", u.recordID(id))
	file, _ := form.CreateFormFile("file", "note.txt")
	_, _ = io.WriteString(file, text)
	_ = form.Close()
	u.send(request{method: method, path: path, body: body.String(), header: contentType(form.FormDataContentType())})
}

func (u pocketBaseUser) read(id int) string {
	var record struct{ ID, File string }
	u.decode(u.find(u.path(id)), &record)
	if record.ID == "" {
		return ""
	}
	return u.get("/api/files/notes/" + record.ID + "/" + record.File)
}

func (u pocketBaseUser) remove(id int) { u.delete(u.path(id)) }

func (u pocketBaseUser) cleanUp() {
	var backups []struct{ Key string }
	u.decode(u.get("/api/backups"), &backups)
	for _, backup := range backups {
		u.delete("/api/backups/" + backup.Key)
	}
	u.postForm("/api/crons/__pbLogsCleanup__", nil)
	u.postForm("/api/crons/__pbDBOptimize__", nil)
}

func (u pocketBaseUser) backUp() { u.postJSON("/api/backups", object{"name": "backup.zip"}) }

func (u pocketBaseUser) restore() {
	u.awaitLine("Server started", func() { u.postForm("/api/backups/backup.zip/restore", nil) })
}

func (u pocketBaseUser) path(id int) string   { return pocketBaseRecords + "/" + u.recordID(id) }
func (pocketBaseUser) recordID(id int) string { return fmt.Sprintf("%015d", id) }
