package sidecar

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestValidateRooms(t *testing.T) {
	f := func(edit func(*Config), want string) {
		t.Helper()
		config := testConfig(newTestControl(), "127.0.0.1:1")
		config.MoveWhenIdle = 2 * time.Minute
		edit(&config)
		if got := fmt.Sprint(config.Validate()); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(func(*Config) {}, "<nil>")
	f(func(c *Config) { c.MoveWaitMax, c.MoveGrace = time.Hour, 0 }, "<nil>")
	f(func(c *Config) { c.MoveWhenIdle = -time.Second }, "is not between 1s and 24h")
	f(func(c *Config) { c.MoveWhenIdle = time.Millisecond }, "is not between 1s and 24h")
	f(func(c *Config) { c.MoveWhenIdle = 25 * time.Hour }, "is not between 1s and 24h")
	f(func(c *Config) { c.MoveWaitMax = -1 }, "is negative")
	f(func(c *Config) { c.MoveWhenIdle, c.MoveWaitMax = 0, time.Hour }, "add --move-when-idle")
	f(func(c *Config) { c.Hooks = true }, "leave out --hooks")
	f(func(c *Config) { c.MemoryState = true }, "leave out --hooks")
	f(func(c *Config) { c.MoveGrace = 10 * time.Second }, "leave out --move-grace")
}
