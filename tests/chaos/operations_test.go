package chaos

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/internal/testkit/history"
)

func TestValueOfAnotherServiceIsInvalid(t *testing.T) {
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "shop.examplev1") }))
	defer shop.Close()
	f := func(host string, wantInvalid int) {
		t.Helper()
		recorder, err := history.Open(filepath.Join(t.TempDir(), "journal"), 1)
		if err != nil {
			t.Fatal(err)
		}
		defer recorder.Close()
		operations := NewOperations(recorder, 1, func(history.Operation, string, bool) {})
		operations.Host = host
		operations.ReadLast(t.Context(), 0, "key", shop.URL)
		if got := len(operations.Invalid()); got != wantInvalid {
			t.Errorf("a client of %s has %d invalid results, want %d", host, got, wantInvalid)
		}
	}
	f("shop.example", 0)
	f("mail.example", 1)
}
