// Package releasecall has the requests about releases that operators and nodes send to nodes, and the keys that hold the files of releases.
//
// The files are a tar archive, padded to whole pages and cut into pieces. Each piece is the state of a reserved key that is named after its
// digest. So it is replicated, backed up and archived like any key, and each reader can check it. Each layer of an image is
// padded and cut separately, so releases with the same layer have the same pieces.
//
// The leader stores ${data} in a new release as ${{data}}, and nodes pass that on to the shell as ${data} ([KeepShellVariables]). So a
// stored release never changes its meaning, also if a new release takes its command or its variables.
package releasecall

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Paths on a node. Each request has the parameter revision: the node first waits until its api.ProgramList is that new.
const (
	PiecePath   = api.NodeKeysPath + "release-piece"   // GET, PUT or DELETE the piece with the parameter digest, at its key's primary
	PreparePath = api.NodeKeysPath + "release-prepare" // POST a Prepare; the response is Prepared
	CensusPath  = api.NodeKeysPath + "release-census"  // POST a list of slots; the response is a Census
	MissingPath = api.NodeKeysPath + "release-missing" // POST a list of slots; the response is Missing. The revision may be 0
)

// StartPath takes a POST with the parameter key, and no revision. The node starts the key's program, and the response is Started.
// If the program has the release in the parameter watch, the node keeps it running for WatchTime before it responds.
const (
	StartPath = api.NodeKeysPath + "release-start"
	Starting  = "starting"
	WatchTime = 5 * time.Second
)

// Started is the response at StartPath. If its result is Starting, the node goes on, and the caller asks again.
type Started struct {
	api.KeyChange
	Crash *api.FailedStart `json:"crash,omitempty"` // within WatchTime
}

// PageSize divides the size of each piece.
const PageSize = 16 << 10

// LayerWindow is the window with which the layers of images are compressed, in bytes. A node refuses a larger one.
const LayerWindow = 8 << 20

// piecePrefix is in stores and archives: never change it.
const piecePrefix = "\x00stead-release\x00"

// ErrReserved refuses any other use of the key of a piece.
var ErrReserved = api.NewProblem(api.CodeBadKey, "the key is reserved for the files of releases")

// Digest returns the name of a piece.
func Digest(piece []byte) string { return fmt.Sprintf("%x", sha256.Sum256(piece)) }

// PieceKey returns the key that holds a piece.
func PieceKey(digest string) []byte { return []byte(piecePrefix + digest) }

// IsPieceKey reports whether a key is reserved for a piece.
func IsPieceKey(key []byte) bool { return bytes.HasPrefix(key, []byte(piecePrefix)) }

// DigestOfKey is the reverse of PieceKey.
func DigestOfKey(key []byte) string { return string(key[len(piecePrefix):]) }

// PieceTarget returns the path and the query of a request for a piece.
func PieceTarget(digest string, revision uint64) string {
	return fmt.Sprintf("%s?revision=%d&digest=%s", PiecePath, revision, digest)
}

// IsNeeded reports whether a release has a piece.
func IsNeeded(list api.ProgramList, digest string) bool {
	return slices.ContainsFunc(list.Programs, func(p api.Program) bool {
		return slices.ContainsFunc(p.Releases, func(r api.Release) bool { return slices.Contains(r.Pieces, digest) })
	})
}

// Prepare has a node get the files of a release, and check its command. Without a release, the node only confirms the revision.
type Prepare struct {
	Program string `json:"program,omitempty"`
	Release int    `json:"release,omitempty"`
	// InnerVolumes are directories of an image that must be inside the release's volumes, also after their links are followed.
	InnerVolumes []string `json:"inner_volumes,omitempty"`
}

// Prepared is the response to a Prepare.
type Prepared struct {
	IsDone  bool   `json:"done"`              // otherwise the node goes on, and the caller asks again
	Warning string `json:"warning,omitempty"` // for the operator
}
