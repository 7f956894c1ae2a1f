//go:build bench && linux

package bench

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// startSeaweed runs a master, two volume servers and a filer of SeaweedFS on loopback. Each upload gets a second copy, and asks for syncs.
func startSeaweed(t *testing.T, client *http.Client) (*uploadSide, error) {
	weed, err := findTool("weed", "conda install -c conda-forge seaweedfs")
	if err != nil {
		return nil, err
	}
	start := func(name, role string, args ...string) (process *cluster.Process, address, withGRPC string) {
		address, dir := cluster.FreeAddress(t), t.TempDir()
		host, port, _ := net.SplitHostPort(address)
		_, grpcPort, _ := net.SplitHostPort(cluster.FreeAddress(t))
		args = append([]string{"HOME=" + dir, weed, role, "-ip", host, "-ip.bind", host, "-port", port, "-port.grpc", grpcPort}, args...)
		t.Cleanup(func() { // it has sockets there, whatever its flags say
			_, _ = os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-%s.sock", role, port)), os.Remove(fmt.Sprintf("/tmp/seaweedfs-%s-grpc-%s.sock", role, grpcPort))
		})
		return cluster.RunIn(t, dir, name, "env", args...), address, address + "." + grpcPort
	}
	_, _, master := start("master", "master", "-mdir", ".", "-peers", "none", "-telemetry=false", "-defaultReplication", "001", "-volumeSizeLimitMB", "4000")
	side := &uploadSide{name: "SeaweedFS", client: client}
	for _, name := range []string{"v1", "v2"} {
		volume, _, _ := start(name, "volume", "-dir", ".", "-max", "16", "-master", master, "-preStopSeconds", "0")
		side.servers = append(side.servers, volume)
	}
	filer, address, _ := start("filer", "filer", "-master", master, "-localSocket", "filer.sock")
	side.servers = append(side.servers, filer)
	side.place = func(name string) uploadPlace {
		dir := "http://" + address + "/" + name + "/"
		return uploadPlace{upload: dir + "upload?fsync=true", write: dir + "note?fsync=true", read: dir + "note", remove: dir + "upload"}
	}
	wait.For(t, "SeaweedFS", func() bool {
		return side.send(http.MethodPut, side.place("first").write, strings.NewReader("x"), 1) == nil
	})
	return side, nil
}
