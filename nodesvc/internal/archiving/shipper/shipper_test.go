package shipper

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

const largeHold = 1 << 30

// running returns a node whose slots have their first lines.
func (s *site) running(t *testing.T, hold int64) *testNode {
	n := s.start(t, 1, hold)
	n.put("old", "from before")
	time.Sleep(testRound)
	return n
}

func TestOneUploadEachSecondAndNoneWhenIdle(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n := s.running(t, largeHold)
		before := n.report().Uploads
		for i := range 1000 {
			n.put(strconv.Itoa(i), "new")
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		s.expect(t, 1, reasonFirst, "999", "new")
		s.expect(t, 1, reasonFirst, "old", "from before")
		if report := n.report(); report.Uploads-before > 11 || report.Lag != 0 {
			t.Errorf("after 10 s of writes and %d uploads before: %+v", before, report)
		}
		time.Sleep(2 * testRound)
		requests := s.requests.Load()
		if time.Sleep(10 * testRound); s.requests.Load() != requests || n.report().HeldBytes != 0 {
			t.Errorf("%d requests while idle: %+v", s.requests.Load()-requests, n.report())
		}
	})
}

// TestMissingCatalog: the archiver may delete a catalog that a beat has just named. It is a problem only if no later beat names another.
func TestMissingCatalog(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n := s.running(t, largeHold)
		time.Sleep(2 * testRound)
		s.catalog.Store(&api.ArchiveCatalog{Number: 1000, Name: "catalog/deleted"})
		if time.Sleep(2 * api.NodeBeatInterval); n.report().Problem != "" {
			t.Errorf("after two beats: %+v", n.report())
		}
		if time.Sleep(time.Second); !strings.Contains(n.report().Problem, "cannot read the catalog") {
			t.Errorf("a second later: %+v", n.report())
		}
	})
}

func TestBucketAway(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n := s.running(t, largeHold)
		s.isAway.Store(true)
		n.put("a", "1")
		n.put("a", "2")
		time.Sleep(6 * testRound)
		if _, err := n.Flush(t.Context(), 0); api.CodeOf(err) == "" || !strings.Contains(err.Error(), "the bucket is away") {
			t.Errorf("flush: %v", err)
		}
		if report := n.report(); report.Lag < api.Duration(6*testRound) || report.HeldBytes == 0 || report.Problem == "" {
			t.Errorf("%+v", report)
		}
		cut := map[api.Slot]api.LogPosition{0: n.engine.Applied(0)}
		if err := n.engine.CutLogs(cut)[0]; err == nil || !strings.Contains(err.Error(), "archive") {
			t.Errorf("cut: %v", err)
		}
		s.isAway.Store(false)
		if at, err := n.Flush(t.Context(), 0); at.Seq != 3 || err != nil {
			t.Errorf("flush: %+v, %v", at, err)
		}
		s.expect(t, 1, reasonFirst, "a", "2")
		time.Sleep(2 * testRound)
		if err := n.engine.CutLogs(cut)[0]; err != nil {
			t.Error(err)
		}
		n.put("a", "3")
		time.Sleep(2 * time.Second)
		s.expect(t, 1, reasonFirst, "a", "3")
	})
}

func TestLostBundlesAreSentAgain(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n := s.running(t, largeHold)
		s.isLosing.Store(true)
		n.put("a", "1")
		time.Sleep(2 * time.Second)
		s.isLosing.Store(false)
		time.Sleep(4 * testRound)
		s.expect(t, 1, reasonFirst, "a", "1")

		s.isLosing.Store(true)
		n.Renew(0, "a drill has failed")
		time.Sleep(5 * time.Second)
		s.isLosing.Store(false)
		time.Sleep(6 * testRound)
		s.expect(t, 2, reasonIncomplete, "a", "1")
	})
}

func TestArchiverThatIsBehindGetsNothingTwice(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		const size, rounds = 10_000, 20
		n := s.running(t, largeHold)
		time.Sleep(2 * testRound)
		s.isBehind.Store(true)
		before := s.uploaded.Load()
		for i := range rounds {
			n.put(strconv.Itoa(i), noise(size))
			time.Sleep(testRound)
		}
		if n.report().HeldBytes < size*(rounds-1) {
			t.Fatalf("the archiver is not behind: %+v", n.report())
		}

		s.isBehind.Store(false)
		n.put("a", "1")
		time.Sleep(3 * testRound)
		s.expect(t, 1, reasonFirst, "a", "1")
		if uploaded := s.uploaded.Load() - before; uploaded > size*rounds*11/10 {
			t.Errorf("uploaded %d bytes for changes of %d", uploaded, size*rounds)
		}
	})
}

func TestLostMarkerIsSentAgain(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n := s.running(t, largeHold)
		s.isLosing.Store(true)
		n.put("a", "1")
		time.Sleep(10 * testRound)
		s.isLosing.Store(false)
		time.Sleep(4 * testRound)
		s.expect(t, 1, reasonFirst, "a", "1")
	})
}

func TestNewLines(t *testing.T) {
	f := func(reason string, gaps int, cause func(*testing.T, *site, *testNode)) {
		t.Run(reason, func(t *testing.T) {
			withSite(t, func(t *testing.T, s *site) {
				cause(t, s, s.running(t, 1000))
				time.Sleep(10 * testRound)
				s.expect(t, 2, reason, "a", "last")
				if summary := s.read(t).Catalog().Summary(time.Now()); summary.GapCount != gaps {
					t.Errorf("want %d gaps: %+v", gaps, summary)
				}
			})
		})
	}
	f("asked", 0, func(_ *testing.T, _ *site, n *testNode) {
		n.put("a", "last")
		n.Renew(0, "asked")
	})
	f(reasonBroken, 0, func(t *testing.T, _ *site, n *testNode) {
		n.put("a", "last")
		if err := n.engine.Restore(t.Context(), 0, strings.NewReader("state"), true); err != nil {
			t.Fatal(err)
		}
	})
	f(reasonForked, 1, func(t *testing.T, s *site, n *testNode) {
		n.stop()
		s.start(t, 2, largeHold).put("a", "last")
	})
	f(reasonLost, 1, func(_ *testing.T, s *site, n *testNode) {
		s.isAway.Store(true)
		for range 5 {
			n.put("a", strings.Repeat("x", 1000))
		}
		n.put("a", "last")
		time.Sleep(testRound)
		s.isAway.Store(false)
	})
}

func noise(size int) string {
	raw := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(raw)
	return string(raw)
}

// TestBudgets: a new key goes to the bucket once, and the rounds after a small write cost the same beside ten times the bytes.
func TestBudgets(t *testing.T) {
	for _, size := range []int{growthMin * 5 / 4, growthMin * 50 / 4} {
		withSite(t, func(t *testing.T, s *site) {
			n, large := s.running(t, largeHold), noise(size)
			n.put("large", large)
			time.Sleep(4 * testRound)
			if uploaded := s.uploaded.Swap(0); s.expect(t, 1, reasonFirst, "large", large).HasImage || uploaded > int64(size)*11/10 {
				t.Errorf("the node has uploaded %d bytes for %d", uploaded, size)
			}
			s.merged.Store(0)
			n.put("small", "1")
			time.Sleep(2 * testRound)
			if uploaded, merged := s.uploaded.Load(), s.merged.Load(); uploaded > 1<<10 || merged > 16<<10 {
				t.Errorf("after a small write beside %d bytes, the node has uploaded %d, and the archiver has moved %d", size, uploaded, merged)
			}
		})
	}
}

// TestLargeChangeGetsNoImage: its key has the size only after the last record, which the image waits for. Its records still count.
func TestLargeChangeGetsNoImage(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n, large := s.running(t, largeHold), noise(4*growthMin)
		n.service.isStaging.Store(true)
		n.put("large", large)
		time.Sleep(3 * testRound)
		if s.expect(t, 1, reasonFirst, "large", large).HasImage {
			t.Error("the key has an image")
		}
		n.put("large", large)
		time.Sleep(3 * testRound)
		if !s.expect(t, 1, reasonFirst, "large", large).HasImage {
			t.Error("the key has no image, although its records have twice its size")
		}
	})
}

func TestKeyGetsAnotherImage(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		n, large := s.running(t, largeHold), strings.Repeat("0123456789", archive.BundleSizeMax/9)
		n.put("large", large)
		n.put("large", large) // with their heads, two records have more than twice its size
		n.put("small", "1")
		time.Sleep(2 * testRound)
		if stream := s.expect(t, 1, reasonFirst, "large", large); !stream.HasImage || stream.RecordCount != 0 {
			t.Errorf("the large key has %d records", stream.RecordCount)
		}
		if s.expect(t, 1, reasonFirst, "small", "1").HasImage {
			t.Error("the small key has an image")
		}
		if _, at, err := n.Image(t.Context(), 0, []byte("none"), archive.State); !errors.Is(err, fs.ErrNotExist) || at.Seq != 4 {
			t.Errorf("the image of no key: %+v, %v", at, err)
		}
	})
}
