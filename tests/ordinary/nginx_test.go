//go:build e2e && linux

package ordinary

import "fmt"

// nginx stores large uploads as plain files, by WebDAV. It copies, renames and deletes whole directories.
var nginx = program{
	name:  "nginx",
	needs: []string{"nginx"},
	serve: `
		cat >$TMPDIR/nginx.conf <<-END
			daemon off;
			pid $TMPDIR/nginx.pid;
			events {}
			http {
				access_log off;
				log_not_found off;
				client_body_temp_path $DATA/incoming;
				fastcgi_temp_path $TMPDIR;
				proxy_temp_path $TMPDIR;
				scgi_temp_path $TMPDIR;
				uwsgi_temp_path $TMPDIR;
				server {
					listen 127.0.0.1:$PORT;
					root $DATA;
					dav_methods PUT DELETE MKCOL COPY MOVE;
				}
			}
		END
		exec nginx -e stderr -c $TMPDIR/nginx.conf`,
	noteBytes: 128 << 10,
	newUser:   func(c *client) user { return nginxUser{c} },
}

type nginxUser struct{ *client }

func (u nginxUser) install() {
	u.makeDirectory("/notes/")
	u.makeDirectory("/trash/")
}

func (u nginxUser) create(id int, text string) { u.put(u.path(id), text) }
func (u nginxUser) edit(id int, text string)   { u.create(id, text) }
func (u nginxUser) read(id int) string         { return u.find(u.path(id)) }
func (u nginxUser) remove(id int)              { u.transfer("MOVE", u.path(id), fmt.Sprint("/trash/", id)) }

func (u nginxUser) cleanUp() {
	u.delete("/trash/")
	u.makeDirectory("/trash/")
}

func (u nginxUser) backUp()  { u.transfer("COPY", "/notes/", "/backup/") }
func (u nginxUser) restore() { u.transfer("MOVE", "/backup/", "/notes/") }

func (nginxUser) path(id int) string { return fmt.Sprint("/notes/", id) }

func (u nginxUser) makeDirectory(path string) { u.send(request{method: "MKCOL", path: path}) }

func (u nginxUser) transfer(method, from, to string) {
	u.send(request{method: method, path: from, header: []string{"Destination", to, "Overwrite", "T"}})
}
