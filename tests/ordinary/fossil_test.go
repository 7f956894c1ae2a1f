//go:build e2e && linux

package ordinary

import (
	"fmt"
	"net/url"
	"strconv"
)

// fossil has one SQLite database with a rollback journal, and forks for each request. A note is a page of its wiki.
var fossil = program{
	name:      "fossil",
	needs:     []string{"fossil"},
	serve:     `exec fossil server --localhost --localauth --nojail --port $PORT $DATA/notes.fossil`,
	noteBytes: 16 << 10,
	newUser:   func(c *client) user { return fossilUser{c} },
}

type fossilUser struct{ *client }

// install turns the backoffice off, which would outlive the copy that has no sidecar. An image has no local clients, and names its
// user in REMOTE_USER.
func (u fossilUser) install() {
	u.exec(`
		export USER=ann
		fossil init notes.fossil
		fossil settings backoffice-disable on -R notes.fossil
		fossil sql -R notes.fossil "REPLACE INTO config VALUES ('remote_user_ok', 1, now())" </dev/null`)
	u.header.Set("Referer", "http://"+hostName+"/wikiedit")
}

func (u fossilUser) create(id int, text string) { u.save(id, text, true) }
func (u fossilUser) edit(id int, text string)   { u.save(id, text, false) }
func (u fossilUser) remove(id int)              { u.edit(id, "") }

func (u fossilUser) save(id int, text string, isNew bool) {
	u.postForm("/wikiajax/save", url.Values{
		"page":     {u.page(id)},
		"content":  {text},
		"mimetype": {"text/plain"},
		"isnew":    {strconv.FormatBool(isNew)},
	})
}

func (u fossilUser) read(id int) string {
	var page struct{ Content string }
	u.decode(u.find("/wikiajax/fetch?page="+u.page(id)), &page)
	return page.Content
}

func (u fossilUser) cleanUp() { u.exec(`fossil sql -R notes.fossil VACUUM </dev/null`) }
func (u fossilUser) backUp()  { u.exec(`fossil backup -R notes.fossil backup.fossil`) }
func (u fossilUser) restore() { u.exec(`mv backup.fossil notes.fossil`) }

func (fossilUser) page(id int) string { return fmt.Sprint("note", id) }
