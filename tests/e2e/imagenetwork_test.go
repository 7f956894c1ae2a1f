//go:build e2e && linux

package e2e

import (
	"os"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/layers"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
	"github.com/stead-io/stead/tests/cluster"
)

// TestVisitorsOfImageAreNotLocal: also for a server on 127.0.0.1. A deploy refuses the port at which the sidecar itself would respond.
func TestVisitorsOfImageAreNotLocal(t *testing.T) {
	t.Parallel()
	needsBubblewrap(t)
	system, err := os.ReadFile(tinyimage.Archive(t, layers.OfPrograms(t, "nginx")))
	if err != nil {
		t.Fatal(err)
	}
	own := tinyimage.Layer(t, tinyimage.File("run/.keep", ""), tinyimage.Symlink("var/log/access.log", "/dev/null"),
		tinyimage.File("etc/nginx.conf", nginxWith("nginx", "listen 127.0.0.1:80; return 200 $remote_addr;")))
	image := tinyimage.Save(t, tinyimage.New(t, v1.Config{Cmd: []string{"/bin/nginx", "-e", "stderr", "-c", "/etc/nginx.conf"}}, system, own))
	c := habitsCluster{startReleases(t, cluster.Options{NodeArgs: []string{"--sandbox"}}, 1)}
	steadRefuses(t, c.Cluster, "the sidecar itself uses port 53", "deploy", "client", "--image", image, "--volume", "/data", "--port", "53")
	c.run("deploy client --volume /data --port 80 --image " + image)
	c.run("keys create ann --program client")
	c.wantPage("ann/", api.LikeDockerGateway)
}
