package kv

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// readValue reads a body of a size, and returns the length of the value or the code of the problem.
func readValue(v *valueReader, size int) (length int, release func(), code api.Code) {
	r := httptest.NewRequest("PUT", "/kv/a", strings.NewReader(strings.Repeat("x", size)))
	value, release, problem := v.read(httptest.NewRecorder(), r)
	if problem != nil {
		code = problem.Code
	}
	return len(value), release, code
}

// Values of all sizes are read, up to valueSizeMax.
func TestReadValue(t *testing.T) {
	v := newValueReader()
	f := func(size int, want api.Code) {
		t.Helper()
		length, release, code := readValue(v, size)
		if code != want || code == "" && length != size {
			t.Errorf("%d bytes: got %d, %q", size, length, code)
		}
		if release(); len(v.large) != 0 {
			t.Error("the place was not released")
		}
	}
	for _, size := range []int{0, 1, largeSize - 1, largeSize, largeSize + 1, largeSize + readStep, valueSizeMax - 1, valueSizeMax} {
		f(size, "")
	}
	f(valueSizeMax+1, api.CodeValueTooLarge)
}

// Large values wait while largeMax others are in memory, at most for largeWaitTimeout. Small ones do not wait.
func TestLargeValuesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newValueReader()
		var releases []func()
		for range largeMax {
			_, release, code := readValue(v, largeSize+1)
			if code != "" {
				t.Fatal(code)
			}
			releases = append(releases, release)
		}
		if _, _, code := readValue(v, largeSize-1); code != "" {
			t.Errorf("a small value: %s", code)
		}
		began := time.Now()
		if _, _, code := readValue(v, largeSize+1); code != api.CodeOverloaded || time.Since(began) != largeWaitTimeout {
			t.Errorf("a large value after %v: %q", time.Since(began), code)
		}
		time.AfterFunc(time.Second, releases[0])
		if _, release, code := readValue(v, largeSize+1); code != "" {
			t.Errorf("a large value after another was released: %s", code)
		} else {
			release()
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		v.large <- struct{}{}
		if v.acquire(ctx) {
			t.Error("acquire succeeded after its context had ended")
		}
	})
}
