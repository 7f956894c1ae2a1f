package nodesvc_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/tests/wait"
)

// exampleControl is a control plane with one member.
type exampleControl struct {
	address string
	stop    func()
}

func startControl() exampleControl {
	dir, err := os.MkdirTemp("", "stead-example-")
	if err != nil {
		log.Fatal(err)
	}
	config := controlplane.NewConfig()
	config.Listen, config.RaftListen, config.DataDir = "127.0.0.1:0", "127.0.0.1:0", dir
	config.PlanDelay = 10 * time.Millisecond
	config.Logger = slog.New(slog.DiscardHandler)
	member, err := controlplane.Open(config)
	if err != nil {
		log.Fatal(err)
	}
	return exampleControl{member.APIAddr(), func() {
		_ = member.Close(context.Background())
		_ = os.RemoveAll(dir)
	}}
}

// visitAs sends a request with a sharding key, as a proxy does, and repeats it until the node serves the key's slot.
func visitAs(key, address string) string {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
	defer cancel()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	var body []byte
	err := wait.Poll(ctx, func() error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address, nil)
		if err != nil {
			log.Fatal(err)
		}
		request.Header.Set(api.HeaderKey, key)
		response, err := transport.RoundTrip(request)
		if err != nil {
			log.Fatal(err)
		}
		defer response.Body.Close()
		if body, _ = io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
			return fmt.Errorf("status %d: %s", response.StatusCode, body)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	return string(body)
}
