package connection

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stead-io/stead/api/client"
)

// TestSilentPeers: while a command waits for the leader, it names the node that the leader waits for.
func TestSilentPeers(t *testing.T) {
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"nodes": [{"id": "n1", "address": "10.0.0.1:7500", "unreached": "refused"}]}`)
	}))
	defer member.Close()
	said, stderr := io.Pipe()
	peers := newSilentPeers(stderr)
	defer peers.monitor.Close()
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, member.URL, nil)
	response, err := peers.watchMembers(client.Config{})(member.Client().Transport, request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if line, _ := bufio.NewReader(said).ReadString('\n'); line != "the leader cannot reach node n1 at 10.0.0.1:7500: refused; the command goes on\n" {
		t.Error(line)
	}
}
