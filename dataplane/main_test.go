package dataplane

import (
	"flag"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/tests/wait"
)

// TestMain runs up to parallelMax tests at a time; -parallel overrides that.
//
// It ignores two goroutines of fasthttp: one ends a server's idle workers and notices within 10 s that the server has
// stopped; the other keeps the time for Date headers until the process ends.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", parallelMax)
	flushTimeout = wait.Limit // tests read what a proxy has written at its end, and a busy machine can stall for a second
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"))
}
