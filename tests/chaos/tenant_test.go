package chaos

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestTenantCheck checks a response that follows write 1 to release 1 at second 10, and write 2 to release 2 at second 20.
func TestTenantCheck(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	response := func(owner, release int, secret string, data tenantData) tenantResponse {
		return tenantResponse{Owner: owner, Release: release, Secret: secret, Data: data}
	}
	f := func(want string, owner int, got tenantResponse, asked ...rollback) {
		t.Helper()
		key := &tenant{secrets: map[string]int{}, rollbacks: asked}
		for id, writes := range [][]int{{1}, {1, 2}} {
			id++
			write := tenantWrite{id: id, sent: at(int64(10 * id)), answered: at(int64(10 * id))}
			if _, _, err := key.check(write, response(1, id, "a", tenantData{1, id, writes})); err != nil {
				t.Fatal(err)
			}
		}
		_, _, err := key.check(tenantWrite{id: 3, owner: owner}, got)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	all, first, none := tenantData{1, 2, []int{1, 2, 3}}, tenantData{1, 1, []int{1, 3}}, tenantData{1, 1, []int{3}}
	f("", 1, response(1, 2, "a", all))
	f("", 2, response(2, 2, "b", tenantData{2, 2, []int{3}}))
	f("after the deletion", 2, response(1, 2, "a", all))
	f("data of owner 1", 2, response(2, 2, "b", all))
	f("secret of owner 1", 2, response(2, 2, "a", tenantData{2, 2, []int{3}}))
	f("lost the secret", 1, response(1, 2, "b", all))

	f("", 1, response(1, 1, "a", all), rollback{release: 2})
	f("on the data of release 2", 1, response(1, 1, "a", all), rollback{release: 2, withData: true}, rollback{release: 3})

	f("", 1, response(1, 1, "a", first), rollback{release: 2, withData: true})
	f("lost write 1", 1, response(1, 1, "a", none), rollback{release: 2, withData: true})
	f("lost write 2", 1, response(1, 1, "a", first), rollback{release: 2})
	f("lost write 2", 1, response(1, 1, "a", first), rollback{release: 2, withData: true, ended: at(15)})

	restore, undo := rollback{release: 2, withData: true, began: at(14), ended: at(15)}, rollback{release: 2, isUndo: true}
	f("", 1, response(1, 1, "a", first), restore, undo)
	f("lost write 1", 1, response(1, 1, "a", none), restore, undo)
	f("lost write 2", 1, response(1, 1, "a", first), undo)
}
