// Package compat starts today's binary on files that released versions wrote. `make e2e-compat` runs it with -short, which builds no
// release, and `make test-state` runs it whole.
//
// Each directory in testdata has what one release stored, and what clients saw of it. TestStoredFiles and TestSidecars start today's binary
// on a copy, and fail if an upgrade would lose or change anything. Today's responses may have more fields. The packages e2e and install
// also upgrade running clusters from the last release under load, one process at a time.
//
// # The recordings
//
// The newest directory has all of the following. An older one lacks what its release could not do.
//
//   - data.tar.gz has the directories of a member, a proxy and two key-value nodes, of which n2 was killed. The member has a Raft snapshot
//     and a log that follows it. Its replicas are automatic, and its level is held. There are also a saved snapshot, a backup and an
//     archive. expected.json has the last responses, and the moves of some keys.
//   - sidecars/NAME.tar.gz has the directories of a member, two sidecars and their services, with a backup. NAME.json has what clients saw.
//     NAME says the mode, and whether the sidecars were stopped or killed. These tests need python3.
//   - setup.tar.gz has what `stead setup init` and `stead setup files` wrote for three clusters, one of them with an image.
//     TestSetupOfReleases in cmd/stead checks that today's code derives the same files and units.
//   - static.tar.gz has a member's directory and a snapshot of a cluster of mode none with the key rule query:room. Of its four static
//     nodes, three have a check, and one has on_down "wait". Two have failed and returned, and one is drained. Three keys are pinned.
//     TestStaticNodes compares the settings, nodes, ring, history and routes with static.json.
//   - static-caches.tar.gz has the same of a cluster of caches, with the key rule url. One cache has a TCP check, and one a check with
//     headers. One has left its source. One is down, and must get its lent slots back when it returns.
//
// The sidecars' mode "deployed" has four releases of a program: one that a key is fixed to, one that was rolled back with its data, the
// current one, and a canary. It has keys with variables and secrets, two hosts, a sealed certificate with its seal key, the proxy's
// directory, an erased key, and an archive whose key was rotated. The key "reused" was deleted and created again, and has usage and a log.
// A node has kept a file of the key "damaged". There is a token, a revoked token, a host of the control API, and a key that the token has
// signed up.
//
// The keys of the mode "image" run the second of two container images. These share a layer, and the second has a whiteout. Their program is
// testdata/imageprogram.c, and their tests need bubblewrap and amd64. One key has a file outside of its volume. In the modes "files" and
// "per-key", two files have extended attributes.
//
// All stores have blobs, except in the modes "memory" and "image". One release was recorded with a binary that was built with cgo, so the
// tests also show that today's binary opens the Pebble files of such a build. The recorded secrets and tokens protect nothing.
//
// # What expires
//
// The recorded alarms are due nine years after the recording, and the test skips them from then on. The former life of "reused" is restored
// for as long. The host's certificate and the token last 100 years. The CA of `stead setup` expires sooner, so its test runs with the clock
// of the recording. Nodes hide usage after 13 months, so the tests compare it only for a year.
//
// # Going back
//
// Each recorded cluster must reach api.LevelOldest by itself. The tests then give it the newest level, write, and compare it again.
//
// The long tests build the last release from the history, as bin/stead-COMMIT. On its files, today's binary first writes, and that release
// then starts on the same directories. It must have every write, equal replicas, and an archive that passes a drill.
//
// With -short, TestSidecars neither restarts the sidecars of earlier releases nor restores their backups, and most other tests of sidecars
// leave those releases out.
//
// # Recording a release
//
// Never change the files of a release: add a directory for the new one. The scripts need Linux and Python 3.9, and listen in 127.83.0.0/24.
// record_sidecars.py also needs openssl, cc, bubblewrap and amd64.
//
//	git worktree add --detach bin/release COMMIT
//	(cd bin/release && eval "$(make env)" && go build -o ../stead-release ./cmd/stead)
//	for script in record record_sidecars record_setup record_static; do
//	    python3 tests/compat/$script.py bin/stead-release tests/compat/testdata/COMMIT
//	done
//	git worktree remove bin/release
//
// Then name the release in these places:
//
//   - LastRelease in tests/cluster/earlier.go, and recentReleases in goback_test.go.
//   - api/levels.go and cmd/stead/internal/setup/plan/upgrade.go, if the release before it need not run beside today's.
//   - releasedLevel and releasedCommand in internal/control/fsm/golden_test.go. If the release has a new level, add a log to TestReplay.
//   - docs/reference/compatibility.md and CHANGELOG.md.
package compat
