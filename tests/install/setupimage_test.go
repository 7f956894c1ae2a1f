//go:build e2e && linux

package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
)

// TestSetupImage follows docs/services/images.md, from three empty machines to tenants that run an image within the units. Only the laptop
// reaches the registry, and it reaches the machines only by ssh and the web.
func TestSetupImage(t *testing.T) {
	debian := debianRoot(t)
	prepare := func(packages string) {
		cluster.Binary(t)
		writeFile(t, filepath.Join(packages, "program"), string(tinyimage.NotesLayer(t)))
	}
	if !isolateWith(t, prepare) {
		return
	}
	l := startMachines(t, debian)
	for _, m := range l.machines { // their roots are overlays, which cannot hold another one
		m.run(t, "mkdir /var/lib/stead && mount -t tmpfs -o mode=755 disk /var/lib/stead")
	}
	allowOnlySSHAndWeb(t)
	registry, program := tinyimage.StartRegistry(t), []byte(readFile(t, filepath.Join(os.Getenv(packagesVariable), "program")))
	l.environment = append(l.environment, "DOCKER_CONFIG="+tinyimage.DockerConfig(t, registry.Address, tinyimage.Password))
	// The first version has a word in its volume, which the next layer removes, as it does /version. Both need marks for overlayfs.
	first := tinyimage.Layer(t, tinyimage.File("version", "removed"), tinyimage.File("data/words", "removed"))
	removal := tinyimage.Layer(t, tinyimage.File(".wh.version", ""), tinyimage.File("data/.wh..wh..opq", ""))
	tinyimage.Push(t, registry.Address+"/notes:1.4", tinyimage.New(t, tinyimage.NotesConfig(), program, first, removal))
	next := tinyimage.Save(t, tinyimage.New(t, tinyimage.NotesConfig(), program, tinyimage.Layer(t, tinyimage.File("version", "next"))))

	script := strings.ReplaceAll(section(t, "services/images.md", "On your machines")[0], "registry.example.com", registry.Address)
	begin, rest, _ := strings.Cut(script, "stead setup apply\n")
	l.run(t, begin)
	t.Run("a machine without network namespaces", func(t *testing.T) {
		const dropIn = "/etc/systemd/system/stead-program@m2.service.d/90-test.conf"
		l.machines[1].run(t, "mkdir -p $(dirname "+dropIn+") && printf '[Service]\\nRestrictNamespaces=~net\\n' >"+dropIn)
		l.refuses(t, "stead setup apply --timeout 2m", "m2: start the node", "cannot give it a network of its own")
		l.machines[1].run(t, "rm "+dropIn+" && systemctl daemon-reload")
	})
	l.apply(t, "three machines with an image")
	l.run(t, rest)
	l.run(t, `stead programs -o json | grep '"like_docker":true'`)
	registry.Kill()
	expect := func(machine, path, want string) {
		t.Helper()
		l.await(t, `got=$(curl -sS -H 'Host: acme.example.com' http://`+machine+path+`) && echo "$got" && [ "$got" = '`+want+`' ]`)
	}
	expect("10.0.0.1", "/add/a", "1||a|of-the-image|")

	l.run(t, "cp "+next+" next.tar")
	l.edit(t, registry.Address+"/notes:1.4", "next.tar")
	l.edit(t, `idle = "10m"`, `idle = "11m"`) // each node restarts, and tries the image first
	l.apply(t, "another image")
	expect("10.0.0.2", "/", "2|next|a|of-the-image|")
	for i, m := range l.machines {
		m.run(t, "systemctl stop 'stead-program@*'")
		expect("10.0.0.3", "/", "2|next|a|of-the-image|")
		m.run(t, fmt.Sprint("systemctl start stead-program@m", i+1))
		l.await(t, "stead nodes wait")
	}
	l.await(t, "stead doctor")
}
