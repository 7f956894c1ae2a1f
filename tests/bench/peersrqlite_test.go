//go:build bench && linux

package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// startRqlite runs three nodes. Requests go to the first one, which is the leader, and reads are linearizable.
func startRqlite(t *testing.T) (system, error) {
	path, err := findTool("rqlited", "neither Debian nor conda-forge has it; put a release of rqlite 8.32 or later into PATH")
	if err != nil {
		return system{}, err
	}
	s := system{name: "rqlite"}
	var leader *kv
	var join []string
	for i := range 3 {
		name, address, raft := fmt.Sprint("r", i), cluster.FreeAddress(t), cluster.FreeAddress(t)
		args := append([]string{"-node-id", name, "-http-addr", address, "-raft-addr", raft}, join...)
		s.processes = append(s.processes, cluster.Run(t, name, path, append(args, t.TempDir())...))
		node := peersClient(t, "http://"+address)
		wait.For(t, "rqlite to be ready", func() bool { _, err := node.get(t.Context(), "/readyz"); return err == nil })
		if i == 0 {
			leader, join = node, []string{"-join", raft}
		}
	}
	send := func(path string, statement ...string) ([]byte, error) {
		request, _ := json.Marshal([][]string{statement}) // strings cannot fail
		response, err := leader.do(context.Background(), http.MethodPost, path, request)
		if err == nil && bytes.Contains(response, []byte(`"error"`)) {
			err = fmt.Errorf("rqlite: %s", response)
		}
		return response, err
	}
	for _, statement := range []string{"CREATE TABLE note (id INTEGER PRIMARY KEY, tenant TEXT, text TEXT)", "CREATE INDEX last ON note (tenant, id)"} {
		if _, err := send("/db/execute", statement); err != nil {
			t.Fatal(err)
		}
	}
	numbered := regexp.MustCompile(`\$\d`)
	insert, last := numbered.ReplaceAllString(insertNote, "?"), numbered.ReplaceAllString(selectNote, "?")
	s.write = func(number int) error {
		_, err := send("/db/execute", insert, string(peersValue), tenantKey(number))
		return err
	}
	s.read = func(number int) error {
		return expectValue(send("/db/query?level=linearizable", last, tenantKey(number)))
	}
	return s, nil
}
