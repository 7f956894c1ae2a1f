package hosttable

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
)

// An earlier version has saved its hosts without their redirects.
func TestHostsOfAnEarlierVersionAreFetchedAgain(t *testing.T) {
	dir, saved := t.TempDir(), api.DomainUpdate{Revision: api.Version{Generation: 1, Number: 7}, Changed: []*api.DomainRecord{{Host: "a.test"}}}
	f := func(err error, want uint64) {
		t.Helper()
		if got, failure := load(dir); err != nil || failure != nil || got.Revision.Number != want || len(got.Changed) != 1 {
			t.Errorf("got %+v, %v, %v", got, err, failure)
		}
	}
	f(store(dir, saved), 7)
	body, _ := json.Marshal(saved)
	f(os.WriteFile(filepath.Join(dir, fileName), fmt.Appendf(nil, fileHeader+"\n%s", sha256.Sum256(body), body), 0o600), 0)
}
