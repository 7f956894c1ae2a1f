//go:build e2e && linux

package ordinary

import (
	"fmt"
	"strings"
)

// radicale keeps each entry of a calendar in a file, beside caches. It writes in temporary directories, and renames the results. To restore
// a calendar, it exchanges two directories.
var radicale = program{
	name:  "radicale",
	needs: []string{"radicale"},
	serve: `
		exec radicale --config '' --server-hosts 127.0.0.1:$PORT --auth-type none --rights-type authenticated \
			--storage-filesystem-folder $DATA --storage-max-sync-token-age 1`,
	noteBytes: 2 << 10,
	newUser:   func(c *client) user { return &radicaleUser{client: c} },
}

const (
	radicaleCalendar = "/ann/notes/"
	radicaleEntry    = `BEGIN:VCALENDAR
VERSION:2.0
BEGIN:VJOURNAL
UID:note%d
DTSTAMP:20260101T000000Z
DESCRIPTION:%s
END:VJOURNAL
END:VCALENDAR
`
	radicaleSync = `<sync-collection xmlns="DAV:"><sync-token/><prop><getetag/></prop></sync-collection>`
)

type radicaleUser struct {
	*client
	backup string
}

func (u *radicaleUser) install() {
	u.send(request{method: "MKCOL", path: "/ann/"})
	u.send(request{method: "MKCALENDAR", path: radicaleCalendar})
}

func (u *radicaleUser) create(id int, text string) {
	u.put(u.path(id), fmt.Sprintf(radicaleEntry, id, text))
}
func (u *radicaleUser) edit(id int, text string) { u.create(id, text) }

func (u *radicaleUser) read(id int) string {
	unfolded := strings.ReplaceAll(u.find(u.path(id)), "\r\n ", "")
	_, rest, _ := strings.Cut(unfolded, "DESCRIPTION:")
	text, _, _ := strings.Cut(rest, "\r\n")
	return text
}

func (u *radicaleUser) remove(id int) { u.delete(u.path(id)) }

// cleanUp synchronizes, at which Radicale deletes the expired history of deleted entries.
func (u *radicaleUser) cleanUp() {
	u.send(request{method: "REPORT", path: radicaleCalendar, body: radicaleSync})
}

func (u *radicaleUser) backUp()  { u.backup = u.get(radicaleCalendar) }
func (u *radicaleUser) restore() { u.put(radicaleCalendar, u.backup) }

func (*radicaleUser) path(id int) string { return fmt.Sprintf("%snote%d.ics", radicaleCalendar, id) }
