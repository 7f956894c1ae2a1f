//go:build bench && linux

package bench

import "testing"

// TestKeys measures what operators do with keys. Each subtest has a file and a cluster of its own; KEYS_FLAGS='-run TestKeys/largest' selects one.
func TestKeys(t *testing.T) {
	t.Run("largest", measureLargestKeys)
	t.Run("sql", measureQuery)
	t.Run("copy", measureCopy)
}
