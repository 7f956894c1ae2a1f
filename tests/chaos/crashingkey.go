//go:build chaos

package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// crashesMax is how many services a key may crash: one among other keys, and one as a suspect. One more is for a report of suspects
// that comes too late, because this machine runs all processes.
const crashesMax = 3

// crashKey has a client repeat a request that ends the service, until the key is suspended.
func (n *nemesis) crashKey(ctx context.Context) error {
	if err := n.cluster.resumeKeys(ctx); err != nil { // suspects of earlier faults would get the blame
		return err
	}
	key := fmt.Sprintf("crashing-%d", time.Now().UnixNano())
	record := n.cluster.path(key) // the service adds a line before it ends
	crashes := 0
	err := await(ctx, key+" to be suspended", func(ctx context.Context) bool {
		code := n.sendCrash(ctx, key, record)
		lines, _ := os.ReadFile(record) // it may not exist yet
		crashes = strings.Count(string(lines), "\n")
		return code == api.CodeKeySuspended || crashes > crashesMax
	})
	if err != nil {
		return err
	}
	n.cluster.log.Printf("%s has crashed %d services", key, crashes)
	if crashes > crashesMax {
		return fmt.Errorf("%w: %s has crashed %d services, and is not suspended", ErrViolation, key, crashes)
	}
	return n.cluster.awaitReady(ctx, n.cluster.fleet.Nodes...)
}

// sendCrash sends the request once, and returns the code of its problem, if there is one.
func (n *nemesis) sendCrash(ctx context.Context, key, record string) api.Code {
	url := "http://" + n.cluster.at(n.cluster.fleet.Proxies[0], proxyPort) + "/kv/" + key
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(record))
	if err != nil {
		return ""
	}
	response, err := n.cluster.probe.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var problem api.Problem
	_ = json.NewDecoder(response.Body).Decode(&problem)
	return problem.Code
}

// resumeKeys ends all restrictions of keys. A service that is killed or paused gets innocent keys suspended now and then.
func (l *Cluster) resumeKeys(ctx context.Context) error {
	if l.config.Service != ServicePython {
		return nil
	}
	return await(ctx, "all keys to be resumed", func(ctx context.Context) bool {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		_, err := l.client.ResumeKeys(within, api.KeyResume{All: true})
		return err == nil
	})
}
