package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/nodesvc"
)

// routes returns the service's handler. The node's guard lets only requests through whose rooms this node holds.
func routes(node *nodesvc.Node, rooms *rooms) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /rooms/{room}", func(w http.ResponseWriter, r *http.Request) {
		route, _ := nodesvc.RouteOf(r.Context())
		var sum int64
		err := node.Read(r.Context(), route.Key, func() error {
			sum = rooms.sum(route.Slot, string(route.Key))
			return nil
		})
		writeSum(w, r, sum, err)
	})
	mux.HandleFunc("POST /rooms/{room}/add", func(w http.ResponseWriter, r *http.Request) {
		number, err := readNumber(r)
		if err != nil {
			nodesvc.WriteError(w, r, err)
			return
		}
		room := nodesvc.KeyOf(r.Context())
		sum, err := node.Update(r.Context(), room, func() ([]byte, error) {
			if err := checkRoom(room); err != nil {
				return nil, err
			}
			return json.Marshal(added{Room: string(room), Number: number})
		})
		writeSum(w, r, sum, err)
	})
	return mux
}

// readNumber reads the number in the body. It runs before Update, so a bad request changes nothing.
func readNumber(r *http.Request) (int64, error) {
	text, err := io.ReadAll(io.LimitReader(r.Body, 32))
	number, errNumber := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || errNumber != nil {
		return 0, nodesvc.Errorf(http.StatusBadRequest, "the body is not a whole number")
	}
	return number, nil
}

// writeSum responds with a sum, or with the error of the Update or Read that should have returned it.
func writeSum(w http.ResponseWriter, r *http.Request, sum any, err error) {
	if err != nil {
		nodesvc.WriteError(w, r, err)
		return
	}
	fmt.Fprintln(w, sum)
}
