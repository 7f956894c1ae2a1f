package cli

import (
	"fmt"
	"math/bits"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// SlotsFlag is a flag for a number of slots, 2^bits.
type SlotsFlag struct{ Bits int }

// String implements pflag.Value.
func (s *SlotsFlag) String() string { return fmt.Sprint(1 << s.Bits) }

// Type implements pflag.Value.
func (s *SlotsFlag) Type() string { return "number" }

// Set implements pflag.Value. The text must be a power of two.
func (s *SlotsFlag) Set(text string) error {
	k, err := SlotBits(text)
	if err == nil {
		s.Bits = *k
	}
	return err
}

// SlotBits parses a number of slots and returns its exponent.
func SlotBits(text string) (*int, error) {
	slots, err := strconv.ParseUint(text, 10, 32)
	k := bits.TrailingZeros64(slots)
	if err != nil || slots != 1<<k || k < api.SlotBitsMin || k > api.SlotBitsMax {
		return nil, exit.Usage("%q is not a power of two from %d to %d", text, 1<<api.SlotBitsMin, 1<<api.SlotBitsMax)
	}
	return &k, nil
}

// Auto is the value of a number of replicas that follows the nodes.
const Auto = "auto"

// CacheFlagsDiffer is for a user who may have mistaken one of two flags for the other.
const CacheFlagsDiffer = "--cache of stead control and stead dev makes a cluster of HTTP caches; " +
	"--caches is for a sidecar whose service keeps some of its SQLite databases in memory"

// FormatAuto returns a number of replicas, and says if it follows the nodes.
func FormatAuto(number int, isAuto bool) string {
	if isAuto {
		return fmt.Sprintf("%d (%s)", number, Auto)
	}
	return fmt.Sprint(number)
}
