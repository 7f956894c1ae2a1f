package margin

import (
	"math/rand/v2"
	"testing"
)

func TestJudge(t *testing.T) {
	f := func(room, keySize, needed int64, want Standing) {
		t.Helper()
		if got := (Space{Room: room, Size: 1000}).Judge(keySize, needed); got != want {
			t.Errorf("room %d, key %d, needed %d: standing %d, want %d", room, keySize, needed, got, want)
		}
	}
	// The margin of a small key is its size.
	f(80, 40, 0, Roomy)
	f(79, 40, 0, Near)
	f(40, 40, 0, Near)
	f(39, 40, 0, Refused)
	f(20, 40, 0, Refused)
	f(19, 40, 0, Stopped)
	// That of a large key is a tenth of the disk.
	f(200, 700, 0, Roomy)
	f(100, 700, 0, Near)
	f(99, 700, 0, Refused)
	f(49, 700, 0, Stopped)
	// What a write needs is gone already.
	f(500, 100, 400, Near)
	f(500, 100, 401, Refused)
	f(500, 0, 501, Stopped)
	// A full disk is blamed only on large keys.
	f(1, 19, 0, Stopped)
	f(0, 19, 0, Roomy)
	f(0, 20, 0, Stopped)

	if got := (Space{}).Judge(1<<40, 1<<40); got != Roomy {
		t.Errorf("a disk without a limit: standing %d", got)
	}
}

func TestNoKeyIsWorseThanWorst(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		space := Space{Room: random.Int64N(300), Size: 1000}
		keySize, needed := random.Int64N(2000), random.Int64N(100)
		if space.Judge(keySize, needed) > space.Worst(needed) {
			t.Fatalf("%+v, key %d, needed %d", space, keySize, needed)
		}
	}
}

// However keys take turns to grow, and whatever a byte costs on the disk, the disk keeps room, and a small key is never refused.
func TestGreedyKeysLeaveRoom(t *testing.T) {
	const step, small = 10, 100
	random := rand.New(rand.NewPCG(3, 4))
	for range 200 {
		space, sizes := Space{Room: 950_000, Size: 1_000_000}, make([]int64, 1+random.IntN(20))
		cost := 1 + random.Int64N(4)
		for range 200_000 {
			key := random.IntN(len(sizes))
			if space.Judge(sizes[key], 0) < Refused {
				sizes[key] += step
				space.Room -= cost * step
			}
		}
		if space.Room <= 0 || space.Judge(small, 0) >= Refused {
			t.Fatalf("keys of the sizes %d have left %d", sizes, space.Room)
		}
	}
}

func TestIsTight(t *testing.T) {
	if (Space{Room: 120, Size: 1000}).IsTight() || !(Space{Room: 119, Size: 1000}).IsTight() {
		t.Error("a disk is not tight from 12 % of room on")
	}
}
