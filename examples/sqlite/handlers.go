package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/stead-io/stead/nodesvc"
)

// textMax limits a note, in bytes.
const textMax = 64 << 10

// routes returns the service's handler.
func routes(node *nodesvc.Node, store *store) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /notes/{key}", func(w http.ResponseWriter, r *http.Request) {
		route, _ := nodesvc.RouteOf(r.Context())
		var notes []note
		err := node.Read(r.Context(), route.Key, func() (err error) {
			notes, err = store.notes(r.Context(), "slot = ? AND key = ?", route.Slot, route.Key)
			return err
		})
		if err != nil {
			nodesvc.WriteError(w, r, err)
			return
		}
		for _, n := range notes {
			fmt.Fprintln(w, n.Time, n.Text)
		}
	})
	mux.HandleFunc("POST /notes/{key}", func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, textMax))
		if err != nil {
			nodesvc.WriteError(w, r, nodesvc.Errorf(http.StatusBadRequest, "the body is not a note of at most %d bytes", textMax))
			return
		}
		key := nodesvc.KeyOf(r.Context())
		_, err = node.Update(r.Context(), key, func() ([]byte, error) {
			// Only the primary reads the clock. In ApplyAt, each replica would get another time.
			return json.Marshal(note{Key: key, Time: time.Now().UTC().Format(time.RFC3339), Text: string(text)})
		})
		if err != nil {
			nodesvc.WriteError(w, r, err)
		}
	})
	return mux
}
