//go:build linux

package keydir

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// TestGrowthIsAllowedFirst: small writes add up before the cut asks, and it reads nothing that is refused.
func TestGrowthIsAllowedFirst(t *testing.T) {
	p, refused := newPair(t), errors.New("too large")
	var asked []int64
	cut := func() error {
		_, err := p.Cut(Cut{Replicate: p.replicate, Program: p.program, MayGrow: func(growth Growth) error {
			asked = append(asked, growth.Bytes)
			if growth.Bytes > uncheckedMax {
				return refused
			}
			return nil
		}})
		return err
	}
	for _, name := range []string{"a", "b", "c"} {
		p.write(name, strings.Repeat("x", 400<<10))
		check(t, cut())
	}
	if len(asked) != 1 || asked[0] != 400<<10 {
		t.Errorf("three writes have asked for %d", asked)
	}
	if check(t, os.Truncate(p.at("a"), 1<<40)); cut() != refused {
		t.Error("a hole is not refused")
	}
}

func TestLongWorkIsInterrupted(t *testing.T) {
	p := newPair(t, func(c *localdirs.Config) { c.IsUnwanted = func([]byte) bool { return true } })
	p.write("stored", "text")
	p.cut() // it is short
	p.write("next", "text")
	long := p.newCut(Cut{Replicate: p.replicate, Program: p.program})
	if long.budget.began = time.Now().Add(-time.Minute); long.capture() != localdirs.ErrInterrupted {
		t.Error("the cut goes on")
	}
}

// TestLaterLinkLeadsOutside: the first link is harmless until the second one exists.
func TestLaterLinkLeadsOutside(t *testing.T) {
	p := newPair(t)
	check(t, os.Mkdir(p.at("sub"), 0o755), os.Symlink("sub/up/../bob", p.at("photo")))
	p.cut()
	check(t, os.Symlink("..", p.at("sub/up")))
	if refusal, _ := errors.AsType[*localdirs.Refusal](p.tryCut()); refusal == nil || refusal.Path != "photo" {
		t.Errorf("the refusal is %v", refusal)
	}
}

// TestJournalClaimsTerabytes: a few bytes must not make the sidecar read or remember so many pages.
func TestJournalClaimsTerabytes(t *testing.T) {
	p := newPair(t)
	check(t, connect(t, p.at("a.db"), insertRow).Close())
	p.cut()
	journal := []byte("\xd9\xd5\x05\xf9\x20\xa1\x63\xd7")
	for _, number := range []uint32{0, 1, 1 << 31, 512, dirstore.PageSize} { // records, nonce, pages, sector size, page size
		journal = binary.BigEndian.AppendUint32(journal, number)
	}
	p.write("a.db-journal", string(journal)+strings.Repeat("\x00", 512))
	check(t, os.Chtimes(p.at("a.db"), time.Time{}, time.Now()))
	if _, err := p.Cut(Cut{Replicate: p.replicate}); err == nil || !strings.Contains(err.Error(), "claims") {
		t.Errorf("the cut ends with %v", err)
	}
}
