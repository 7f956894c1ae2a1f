//go:build linux

package perkey

import (
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/wait"
)

// wantDeleted checks the paths of the deleted files that the store has of a key, with spaces between them.
func (r *rig) wantDeleted(key, want string) {
	r.t.Helper()
	stored, err := r.Export(r.t.Context(), []byte(key))
	r.check(err)
	defer stored.Close()
	files, err := stored.Deleted()
	r.check(err)
	var paths []string
	for _, file := range files {
		paths = append(paths, file.Path)
	}
	if got := strings.Join(paths, " "); got != want {
		r.t.Fatalf("the deleted files of %s are %q, want %q", key, got, want)
	}
}

func (r *rig) writeAndDeletePhoto(key string) {
	r.t.Helper()
	r.succeed(key, "POST /write/photo", photo)
	r.succeed(key, "POST /remove/photo", "")
}

// TestDeletedFilesExpire: that is no write, and it neither stops a program nor wakes a key.
func TestDeletedFilesExpire(t *testing.T) {
	inRig(t, func(s *setup) { s.Exclude = []string{"cache"} }, acmeAndBob, func(t *testing.T, r *rig) {
		for _, key := range acmeAndBob {
			r.succeed(key, "POST /write/cache", "warm")
			r.writeAndDeletePhoto(key)
		}
		r.restart("bob")
		r.begin("acme", "GET /stream/event-stream")
		starts := r.starts.Load()

		time.Sleep(KeepDeletedMin - time.Second)
		before := make(map[string]nodesvc.KeyState)
		for _, key := range acmeAndBob {
			r.wantDeleted(key, "photo")
			before[key] = r.keyState(key)
		}
		time.Sleep(expiryInterval + 3*time.Second)
		if r.wantAwake(1); r.starts.Load() != starts {
			t.Error("a program was started")
		}
		for key, was := range before {
			r.wantDeleted(key, "")
			if is := r.keyState(key); is.FreeBytes != 0 || is.Bytes != was.Bytes || !is.Written.Equal(was.Written) {
				t.Errorf("%s is %+v, and was %+v", key, is, was)
			}
			r.send(key, "GET /read/cache", "").want(http.StatusOK, "warm")
			r.succeed(key, "POST /write/page", "after")
			r.wantStored(key, "page", "after")
		}
		r.wantNothingSetAside()
	})
}

func TestShortDiskFreesDeletedFiles(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.writeAndDeletePhoto("acme")
		r.wantDeleted("acme", "photo")
		r.room.leave(diskSize/greedShare - 1)
		time.Sleep(2 * shortInterval)
		r.wantDeleted("acme", "")
	})
}

func TestDeletedFilesCountAgainstNoLimit(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.limit(api.LimitList{Default: api.Limits{Bytes: 2 * photoSize}})
		for range 4 {
			r.writeAndDeletePhoto("acme")
		}
		if state := r.keyState("acme"); state.Bytes >= photoSize || state.FreeBytes < 4*photoSize {
			t.Errorf("%+v", state)
		}
		r.succeed("acme", "POST /write/album", photo+photo)
		r.send("acme", "POST /write/page", "text").wantCode(api.CodeKeyFull)
	})
}

// TestSlowRemovalOfDirectory: the replicas have taken each deletion when the directory itself goes. The files return by themselves.
func TestSlowRemovalOfDirectory(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		names := []string{"first", "second"}
		for _, name := range names {
			r.succeed("acme", "POST /write/"+name, name)
		}
		for _, name := range names {
			r.check(os.Remove(filepath.Join(r.dirOf("acme"), name)))
			r.succeed("acme", "POST /", "")
		}
		r.wantDeleted("acme", "first second")
		r.check(os.RemoveAll(r.dirOf("acme")))
		for _, name := range names {
			wait.For(t, "the file to return", func() bool { return r.stored("acme")[name].content == name })
			r.send("acme", "GET /read/"+name, "").want(http.StatusOK, name)
		}
		r.wantDeleted("acme", "")
	})
}

// TestDeletedFilesGoWithTheirKey: the next owner of the name cannot get them.
func TestDeletedFilesGoWithTheirKey(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		r.writeAndDeletePhoto("acme")
		r.wantDeleted("acme", "photo")
		r.delete("acme")
		if state, err := r.store.Key(r.slot("acme"), []byte("acme")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the store has %+v, %v", state, err)
		}
		r.check(r.Create(t.Context(), []byte("acme"), false))
		r.wantDeleted("acme", "")
		if state := r.keyState("acme"); state.Bytes+state.FreeBytes >= photoSize {
			t.Errorf("the new key has %+v", state)
		}
	})
}

// TestRemoveFilesAboveTheLimit: neither a dry run nor a refusal stops the program.
func TestRemoveFilesAboveTheLimit(t *testing.T) {
	inRig(t, nil, acme, func(t *testing.T, r *rig) {
		f := func(asked api.FileRemoval, want api.Code) {
			t.Helper()
			removed, err := r.RemoveFiles(t.Context(), []byte("acme"), asked)
			if api.CodeOf(err) != want || want == "" && (err != nil || removed.KeptUntil.IsZero()) {
				t.Fatalf("%+v: got %+v, %v", asked, removed, err)
			}
		}
		r.limit(api.LimitList{Default: api.Limits{Bytes: photoSize}})
		r.succeed("acme", "POST /write/album", photo+photo)
		r.send("acme", "POST /write/page", "text").wantCode(api.CodeKeyFull)
		album := []string{"album"}
		f(api.FileRemoval{Paths: album, DryRun: true}, "")
		f(api.FileRemoval{Paths: album, Life: "20200101T000000.000000Z"}, api.CodeOtherLife)
		f(api.FileRemoval{Paths: []string{"album", "typo"}}, api.CodePrecondition)
		f(api.FileRemoval{Paths: []string{"../data/album"}}, api.CodeInvalid)
		r.wantAwake(1)
		r.wantStored("acme", "album", photo+photo)

		f(api.FileRemoval{Paths: album}, "")
		r.wantDeleted("acme", "album")
		r.succeed("acme", "POST /write/page", "text")
		r.wantNothingSetAside()
	})
}
