//go:build e2e && linux

package e2e

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/stead-io/stead/internal/testkit/tinyimage"
)

// TestLinkedInnerVolume: the program writes to /data, which the image declares only by the link /www/notes inside its volume /www.
func TestLinkedInnerVolume(t *testing.T) {
	t.Parallel()
	c := startWithImages(t, nil, 1)
	imageWith := func(volumes ...string) string {
		config := tinyimage.NotesConfig()
		clear(config.Volumes)
		for _, volume := range volumes {
			config.Volumes[volume] = struct{}{}
		}
		own := tinyimage.Layer(t, tinyimage.File("version", "one"), tinyimage.Symlink("www/notes", "../data"), tinyimage.File("www/plain/file", ""))
		return "--image " + tinyimage.Save(t, tinyimage.New(t, config, c.program, own))
	}
	var many []string
	for number := range 17 {
		many = append(many, fmt.Sprint("/www/", number))
	}
	c.deploy(1, imageWith(many...), "the image has 17 volumes, and a release can have 16", "--volume")
	c.deploy(1, imageWith(many...)+" --volume /www --volume /www/plain --volume /www/notes", `leads "/www/notes" out of the volumes`, `add --volume "/data"`)

	c.deploy(0, imageWith("/www", "/www/notes", "/www/plain"), "replicates /www, /data;")
	c.run("keys create ann --program notes")
	c.want("ann/add/a", "1|one|a|of-the-image|")
	c.run("keys restart ann")
	c.want("ann/add/b", "1|one|a b|of-the-image|")

	c.deploy(0, imageWith("/www", "/www/notes"), "replicates /www, /data;")
	c.deploy(0, "--volume /www --volume /www/notes --volume /www/plain --volume /data")
	c.deploy(0, imageWith(append(many, "/left")...), "the image's volume /left is not replicated")
}

// TestImageBelowSetgidDirectory: the data directory is as Kubernetes leaves it for an fsGroup.
func TestImageBelowSetgidDirectory(t *testing.T) {
	t.Parallel()
	c := startWithImages(t, nil, 1)
	if output, err := exec.Command("find", c.Dir("n1"), "-ignore_readdir_race", "-type", "d", "-exec", "chgrp", "4242", "{}", ";", "-exec", "chmod", "g+s", "{}", ";").CombinedOutput(); err != nil {
		t.Skipf("only root can choose any group: %s", output)
	}
	c.deploy(0, "--image "+tinyimage.Save(t, c.version("one", tinyimage.Layer(t, tinyimage.File("data/words", "seed")))))
	c.run("keys create ann --program notes")
	c.want("ann/add/a", "1|one|seed a|")
	c.deploy(0, "--volume '' --force --wait") // now the program changes a file of a layer
	c.run("keys create bob --program notes")
	c.want("bob/add/b", "2|one|seed b|")
}
