//go:build e2e && linux

package ordinary

import (
	"os/exec"
	"testing"
)

// rclone serves a directory by WebDAV, as nginx does. It runs only as an image.
var rclone = program{
	name:  "rclone",
	needs: []string{"rclone"},
	prepare: func(t *testing.T, shared string) {
		path, err := exec.LookPath("rclone")
		must(t, err)
		mustRun(t, "", "cp", path, shared)
	},
	serve:     `exec $SHARED/rclone serve webdav $DATA --addr 127.0.0.1:$PORT --config /dev/null --cache-dir $TMPDIR --quiet`,
	noteBytes: 128 << 10,
	newUser:   func(c *client) user { return nginxUser{c} },
}
