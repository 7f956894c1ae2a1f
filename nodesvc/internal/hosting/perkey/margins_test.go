//go:build linux

package perkey

import (
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

const largeKeySize = 8 * mib

// withLargeKey runs a test in which acme has largeKeySize, and bob nearly nothing.
func withLargeKey(t *testing.T, change func(*setup), test func(*testing.T, *rig)) {
	t.Helper()
	inRig(t, change, acmeAndBob, func(t *testing.T, r *rig) {
		r.succeed("acme", "POST /write/video", "")
		r.check(os.Truncate(filepath.Join(r.dirOf("acme"), "video"), largeKeySize))
		r.succeed("acme", "POST /", "")
		r.succeed("bob", "POST /write/page", "text")
		test(t, r)
	})
}

func (r *rig) awaitLarge(state api.SizeState, cause api.SizeCause) (large *api.LargeKey) {
	r.t.Helper()
	wait.For(r.t, "the key to be "+string(state), func() bool {
		large = r.TooLarge([]byte("acme"))
		return large != nil && large.State == state && large.Cause == cause
	})
	return large
}

// announce sends the head of an upload for acme.
func (r *rig) announce(length int64) response {
	request := newRequest(r.t.Context(), "acme", "PUT /", "")
	request.ContentLength = length
	return r.do(request)
}

func TestLargeKeyStopsFirst(t *testing.T) {
	withLargeKey(t, nil, func(t *testing.T, r *rig) {
		id := r.succeed("acme", "GET /", "")
		r.room.leave(largeKeySize * 3 / 2)
		if large := r.awaitLarge(api.SizeNear, api.SizeCauseDisk); large.Largest != "video" || large.LargestBytes != largeKeySize {
			t.Errorf("%+v", large)
		}
		r.succeed("acme", "POST /write/page", "text")

		r.room.leave(largeKeySize * 5 / 8)
		r.send("acme", "POST /write/page", "other").wantCode(api.CodeKeyFull)
		r.succeed("bob", "POST /write/page", "other")
		r.send("acme", "GET /read/page", "").want(http.StatusOK, "text")
		r.send("acme", "PROPFIND /", "").want(http.StatusOK, id)
		r.awaitLarge(api.SizeRefused, api.SizeCauseDisk)
		if report := r.Report().Large; report.Count != 1 {
			t.Errorf("the node names %+v", report)
		}

		r.succeed("acme", "DELETE /remove/video", "")
		r.succeed("acme", "POST /write/page", "other")
		wait.For(t, "the key to be forgotten", func() bool { return r.Report().Large == nil })
	})
}

func TestMarginsThatDoNotHold(t *testing.T) {
	f := func(r *rig, limits api.LimitList, want int) {
		r.t.Helper()
		r.limit(limits)
		r.room.leave(largeKeySize * 7 / 16)
		r.send("acme", "POST /write/page", photo).want(want, "")
	}
	own := func(limits api.Limits) api.LimitList {
		return api.LimitList{Keys: []api.KeyLimits{{Key: "acme", Own: limits}}}
	}
	withLargeKey(t, func(s *setup) { s.hasNoMargins = true }, func(_ *testing.T, r *rig) { f(r, api.LimitList{}, http.StatusOK) })
	withLargeKey(t, nil, func(_ *testing.T, r *rig) {
		f(r, own(api.Limits{Bytes: api.Unlimited}), http.StatusOK)
		f(r, own(api.Limits{Bytes: 1000 * mib}), http.StatusOK)
		f(r, own(api.Limits{Concurrency: 100}), http.StatusInsufficientStorage)
		f(r, api.LimitList{Default: api.Limits{Bytes: 1000 * mib}}, http.StatusInsufficientStorage)
	})
}

// TestKeyCannotCreep: each write is too small for a cut to ask by itself, and each kill is followed by a new start.
func TestKeyCannotCreep(t *testing.T) {
	withLargeKey(t, nil, func(t *testing.T, r *rig) {
		r.room.leave(largeKeySize / 16)
		for i, kills := 0, 0; kills < 6; i++ {
			if i > 30 {
				t.Fatal("the program is not killed")
			}
			if got := r.send("acme", fmt.Sprint("GET /write/log", i), photo); got.Code != http.StatusOK {
				got.wantCode(api.CodeKeyFull)
				kills++
			}
		}
		if grown := r.keyState("acme").Bytes - largeKeySize; grown > 2*mib+photoSize {
			t.Errorf("the key has grown by %d bytes", grown)
		}
		r.awaitLarge(api.SizeKilled, api.SizeCauseDisk)
		r.succeed("acme", "GET /later/unasked", photo) // no request is told of this one
		r.wantAwake(2)
		time.Sleep(saveDelay + pollInterval + cutDelay)
		r.wantAwake(1)
		r.succeed("acme", "GET /read/log0", "")
		r.wantNothingSetAside()
	})
}

func TestInodesHaveAMargin(t *testing.T) {
	inRig(t, nil, acmeAndBob, func(t *testing.T, r *rig) {
		r.succeed("acme", "GET /", "")
		for i := range diskInodes / 10 {
			r.check(os.WriteFile(filepath.Join(r.dirOf("acme"), fmt.Sprint("empty", i)), nil, 0o600))
		}
		r.succeed("acme", "POST /write/page", "text")
		r.room.freeInodes.Store(diskInodes / 12)
		r.send("acme", "POST /write/page", "other").wantCode(api.CodeKeyFull)
		r.succeed("bob", "POST /write/page", "other")
		if large := r.awaitLarge(api.SizeRefused, api.SizeCauseDisk); !strings.Contains(large.Reason, "inodes") {
			t.Errorf("%+v", large)
		}
	})
}

// TestRefusedUploadBlamesNoFile: the operator must not be told to remove the tenant's database.
func TestRefusedUploadBlamesNoFile(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		id := r.succeed("acme", "GET /", "")
		r.room.leave(3 * largeKeySize)
		r.announce(largeKeySize).wantCode(api.CodeKeyFull)
		r.announce(math.MaxInt64).wantCode(api.CodeKeyFull)
		if large := r.awaitLarge(api.SizeRefused, api.SizeCauseDisk); !large.ByOneWrite {
			t.Errorf("%+v", large)
		}
		r.send("acme", "POST /", "").want(http.StatusOK, id)
	})
}

// TestDeletedFilesGoOnlyForALargeKey: any visitor can announce an upload that is too large, so that frees no files of other keys.
func TestDeletedFilesGoOnlyForALargeKey(t *testing.T) {
	f := func(r *rig, state api.SizeState, want string) {
		r.t.Helper()
		r.awaitLarge(state, api.SizeCauseDisk)
		time.Sleep(expiryInterval + shortInterval)
		r.wantDeleted("bob", want)
	}
	withLargeKey(t, nil, func(_ *testing.T, r *rig) {
		r.writeAndDeletePhoto("bob")
		r.room.leave(largeKeySize * 3 / 2)
		f(r, api.SizeNear, "")
	})
	inRig(t, nil, acmeAndBob, func(_ *testing.T, r *rig) {
		r.writeAndDeletePhoto("bob")
		r.room.leave(largeKeySize * 3 / 2)
		r.announce(largeKeySize).wantCode(api.CodeKeyFull)
		f(r, api.SizeRefused, "photo")
	})
}

func TestKeyAtItsLimitIsNamed(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.limit(api.LimitList{Default: api.Limits{Bytes: photoSize}})
		r.succeed("acme", "POST /write/album", photo+photo)
		r.send("acme", "POST /write/page", "text").wantCode(api.CodeKeyFull)
		if large := r.awaitLarge(api.SizeRefused, api.SizeCauseLimit); large.Largest != "album" {
			t.Errorf("%+v", large)
		}
	})
}
