package main

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

// endAfter is a writer that ends a command after it has printed a text a number of times.
type endAfter struct {
	strings.Builder
	text  string
	times int
	end   func()
}

func (w *endAfter) Write(p []byte) (int, error) {
	defer func() {
		if strings.Count(w.String(), w.text) >= w.times {
			w.end()
		}
	}()
	return w.Builder.Write(p)
}

func TestWatch(t *testing.T) {
	control := httptest.NewServer(fakecontrol.Handler())
	defer control.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &endAfter{text: "ID  ADDRESS", times: 2, end: cancel}
	root, _ := rootCommand()
	root.SetOut(out)
	root.SetErr(out)
	root.SetArgs([]string{"nodes", "--watch", "--control", control.URL})
	if err := root.ExecuteContext(ctx); err != nil {
		t.Fatal(err)
	}
	if lists := strings.Split(out.String(), "\n\n"); len(lists) != 2 || strings.TrimSpace(lists[0]) != strings.TrimSpace(lists[1]) {
		t.Errorf("it printed\n%s", out.String())
	}
}
