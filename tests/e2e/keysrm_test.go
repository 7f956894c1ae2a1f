//go:build e2e && linux

package e2e

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

// TestKeysRm: without --allow-exec. The follower has the removal when the command ends, and can undo it.
func TestKeysRm(t *testing.T) {
	t.Parallel()
	c := startUploads(t, "")
	photo := bytes.Repeat([]byte("a photo"), mebibyte/4)
	c.send("PUT", "/100%25", photo) // the program does not decode the path
	steadRefuses(t, c.Cluster, "--yes", "keys", "rm", "acme", "100%25")
	steadRefuses(t, c.Cluster, "may lead out", "keys", "rm", "acme", "../data/note", "--yes")
	steadRefuses(t, c.Cluster, "nothing was removed", "keys", "rm", "acme", "note", "typo", "--yes")
	stead(t, c.Cluster, "keys", "rm", "acme", "note", "--dry-run")

	stead(t, c.Cluster, "keys", "suspend", "acme")
	if said := stead(t, c.Cluster, "keys", "rm", "acme", "100%25", "--yes", "-o", "json"); !strings.Contains(said, "kept_until") {
		t.Errorf("the command says:\n%s", said)
	}
	stead(t, c.Cluster, "keys", "resume", "acme")
	if history := stead(t, c.Cluster, "ring", "history"); strings.Count(history, "keys rm") != 1 {
		t.Errorf("the history is:\n%s", history)
	}
	c.nodes[0].Kill()
	c.want("/note", []byte("first"))
	awaitRecovery(t, "the file to be missing", func(ctx context.Context) bool {
		got, _ := try(ctx, "GET", "http://"+c.ProxyAddrs[0]+"/100%25", nil, "X-Shard-Key", "acme")
		return got.status == http.StatusNotFound
	})
	if log := stead(t, c.Cluster, "keys", "logs", "acme"); !strings.Contains(log, `an operator has removed 1 file`) {
		t.Errorf("the key's log is:\n%s", log)
	}
	stead(t, c.Cluster, "keys", "put-back", "acme", "--deleted", "100%25", "--yes")
	c.want("/100%25", photo)
}

// TestRemovalIsNeverRepeated: whether the first request has succeeded or failed, a new file at the same path stays.
func TestRemovalIsNeverRepeated(t *testing.T) {
	t.Parallel()
	c := startUploads(t, "")
	for name, want := range map[string][2]api.Code{"note": {"", ""}, "later": {api.CodePrecondition, api.CodeOutcomeUnknown}} {
		ctx := client.WithIdempotencyKey(t.Context(), "remove-"+name)
		for attempt, code := range want {
			_, err := c.Client.RemoveFiles(ctx, api.FileRemoval{Key: "acme", Paths: []string{name}, AllowFinal: true}, nil)
			if api.CodeOf(err) != code || (err == nil) != (code == "") {
				t.Errorf("%s: got %v, want %q", name, err, code)
			}
			if attempt == 0 {
				c.send("PUT", "/"+name, []byte("made again"))
			}
		}
		c.want("/"+name, []byte("made again"))
	}
}
