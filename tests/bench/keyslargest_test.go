//go:build bench && linux

package bench

import "testing"

func measureLargestKeys(t *testing.T) {}
