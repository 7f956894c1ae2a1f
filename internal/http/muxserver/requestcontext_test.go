package muxserver

import (
	"context"
	"errors"
	"runtime"
	"testing"
)

type testKey struct{}

// closeCounter counts calls of Close.
type closeCounter struct{ calls int }

func (c *closeCounter) Close() error {
	c.calls++
	return nil
}

// The context of a request behaves like that of package context: contexts that are derived from it end with it, without goroutines.
func TestRequestContext(t *testing.T) {
	base, cancelBase := context.WithCancelCause(context.WithValue(t.Context(), testKey{}, "base"))
	c := &requestContext{base: base}
	goroutines := runtime.NumGoroutine()
	child, cancel := context.WithCancel(context.WithValue(c, testKey{}, "child"))
	defer cancel()
	if started := runtime.NumGoroutine() - goroutines; started > 0 {
		t.Errorf("%d goroutines for a derived context", started)
	}
	if c.Err() != nil || child.Err() != nil || c.Value(testKey{}) != "base" {
		t.Errorf("%v, %v, %v", c.Err(), child.Err(), c.Value(testKey{}))
	}
	c.end(true)
	<-child.Done()
	<-c.Done()
	if !errors.Is(c.Err(), context.Canceled) {
		t.Errorf("after the end: %v", c.Err())
	}

	late := &requestContext{base: base}
	late.end(true)
	<-late.Done()

	cause := errors.New("the cause")
	other := &requestContext{base: base}
	cancelBase(cause)
	<-other.Done()
	if other.Err() == nil || !errors.Is(context.Cause(other), cause) {
		t.Errorf("%v, cause %v", other.Err(), context.Cause(other))
	}
}

func TestAttach(t *testing.T) {
	c := &requestContext{base: t.Context()}
	if !c.Attach(testKey{}, 1) || c.Attach(testKey{}, 2) || c.Value(testKey{}) != 1 {
		t.Errorf("the value is %v, want the first one", c.Value(testKey{}))
	}
}

func TestCloseOnCancel(t *testing.T) {
	var cancelled, complete, late closeCounter
	c := &requestContext{base: t.Context()}
	if err := c.closeOnCancel(&cancelled); err != nil {
		t.Error(err)
	}
	c.end(false)
	if err := c.closeOnCancel(&late); err == nil {
		t.Error("a request that was cancelled continues")
	}
	c = &requestContext{base: t.Context()}
	_ = c.closeOnCancel(&complete)
	c.end(true)
	if cancelled.calls != 1 || complete.calls != 0 || late.calls != 0 {
		t.Errorf("closed %d, %d and %d times", cancelled.calls, complete.calls, late.calls)
	}
}
