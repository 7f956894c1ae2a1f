package wal

import (
	"cmp"
	"io"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// This file reads the frames after the last commit whose checksums are right.
//
// Once a transaction has overwritten one of its own frames, SQLite writes its further frames without salt and checksum. At the commit it
// adds both, from the first overwritten frame on (iReCksum in wal.c). Versions such as 3.40.1 keep that frame's number when they roll back
// to an earlier savepoint. So the frames from the savepoint up to that number stay unsummed, although they are committed. If the commit's
// own frame is one of them:
//
//   - a frame of the rolled-back savepoint follows it, unless journal_size_limit has cut the log after its first commit;
//   - the next frame that SQLite writes continues a checksum that is not the previous frame's.
//
// Unsummed frames stay in the file when the log restarts, and nothing in them says which log they are of. But SQLite writes frames in
// their order, so a frame with the log's salt shows that all frames before it are of this log.

// Ending is a frame that ends a transaction, or has ended one.
type Ending struct {
	Number uint32
	Header FrameHeader
	Hash   uint64 // of its page
}

// Candidate is an Ending that may be a commit, although SQLite's recovery would not reach it.
type Candidate struct {
	Ending
	IsOfLog    bool // it is not left from before the log's restart
	IsWhole    bool // its checksum shows that its page was written. SQLite writes the header first
	FollowsGap bool // an earlier frame has a wrong checksum
	LacksSums  bool // it or an earlier frame has none
}

// LacksSums reports whether SQLite's recovery would drop some of the commits that were read.
func (l *Cursor) LacksSums() bool { return l.lacksSums }

// Endings returns all endings after the last commit that was read, up to the end of the file, except those with another log's salt.
func (l *Cursor) Endings(log io.ReaderAt) (endings []Ending, err error) {
	frame := make([]byte, FrameHeaderSize+l.PageSize)
	for number := l.Frames + 1; l.PageSize > 0; number++ {
		h, isThere, err := l.header(log, number)
		if !isThere {
			return endings, err
		}
		if !l.owns(&h) || h.PageCount() == 0 {
			continue
		}
		if n, err := log.ReadAt(frame, l.Offset(number)); n < len(frame) {
			return endings, pageio.IgnoreEOF(err)
		}
		endings = append(endings, endingOf(number, frame))
	}
	return nil, nil
}

func endingOf(number uint32, frame []byte) Ending {
	h := FrameHeader(frame)
	return Ending{number, h, pagehash.Of(h.Page(), frame[FrameHeaderSize:])}
}

// Candidates returns those after the last commit that was read, in their order. It leaves out a commit that SQLite is visibly still writing.
func (l *Cursor) Candidates(log io.ReaderAt) (candidates []Candidate, err error) {
	endings, lastOfLog, last, err := l.possibleEndings(log)
	if err != nil || last == 0 {
		return nil, err
	}
	frame, previous, sum, hasGap := make([]byte, FrameHeaderSize+l.PageSize), FrameHeader(l.Last), l.Sum, false
	lacksSums := false
	for number := l.Frames + 1; number <= last; number++ {
		if n, err := log.ReadAt(frame, l.Offset(number)); n < len(frame) {
			return candidates, pageio.IgnoreEOF(err)
		}
		h := FrameHeader(frame)
		isWhole := h.isSummed() && l.add(l.add(sum, frame[:8]), frame[FrameHeaderSize:]) == h.sum()
		isWrong := h.isSummed() && !isWhole && !previous.isUnsummedEnding()
		awaitsSums := hasGap && !h.isSummed()
		lacksSums = lacksSums || !h.isSummed()
		if ending, found := endings[number]; found && ending == h && !isWrong && !awaitsSums {
			candidates = append(candidates, Candidate{
				Ending: endingOf(number, frame), IsOfLog: number <= lastOfLog, IsWhole: isWhole, FollowsGap: hasGap, LacksSums: lacksSums,
			})
		}
		previous, sum, hasGap = h, h.sum(), hasGap || isWrong
	}
	return candidates, nil
}

// possibleEndings returns the headers that may be of the newest commit, by their frames' numbers. lastOfLog is the last frame with the log's
// salt, and last is the last of these endings.
func (l *Cursor) possibleEndings(log io.ReaderAt) (endings map[uint32]FrameHeader, lastOfLog, last uint32, err error) {
	var rest []FrameHeader
	if err := l.ReadRest(log, func(h *FrameHeader) { rest = append(rest, *h) }); err != nil || len(rest) == 0 {
		return nil, 0, 0, err
	}
	_, hasMore, err := l.header(log, l.Frames+uint32(len(rest))+1)
	endings, isFirst := map[uint32]FrameHeader{}, l.Frames == 0
	for i, h := range rest {
		number := l.Frames + 1 + uint32(i)
		if h.isSummed() {
			lastOfLog = number
		}
		if h.PageCount() == 0 {
			continue
		}
		isFollowed := i+1 < len(rest) && !rest[i+1].isUnsummedEnding()
		mayBeCut := i+1 == len(rest) && isFirst && !hasMore
		if h.isSummed() || isFollowed || mayBeCut {
			endings[number], last = h, number
		}
		isFirst = false
	}
	return endings, lastOfLog, last, err
}

func (h *FrameHeader) isUnsummedEnding() bool { return h.PageCount() > 0 && !h.isSummed() }

// HeadersAt returns the headers of a frame and the next one. Those that the log lacks are zero.
func (l *Cursor) HeadersAt(log io.ReaderAt, number uint32) (headers [2]FrameHeader, err error) {
	first, _, firstErr := l.header(log, number)
	second, _, secondErr := l.header(log, number+1)
	return [2]FrameHeader{first, second}, cmp.Or(firstErr, secondErr)
}

// ReadThrough goes on up to a candidate, and calls each with the pages. The error is ErrChanged if the log does not have it any more.
func (l *Cursor) ReadThrough(log io.ReaderAt, c Candidate, each func(page uint32)) error {
	if err := l.ReadCommitted(log, c.Number, each); err != nil {
		return err
	}
	if l.Last != c.Header {
		return dbformat.ErrChanged
	}
	return nil
}

// ReadLastAgain catches up with a writer that had not finished the last frame when that was read without a checksum. It calls each if the
// frame has another page by now. The log has not restarted.
func (l *Cursor) ReadLastAgain(log io.ReaderAt, each func(page uint32)) error {
	frame := make([]byte, FrameHeaderSize+l.PageSize)
	if n, err := log.ReadAt(frame, l.Offset(l.Frames)); n < len(frame) {
		return pageio.IgnoreEOF(err)
	}
	now, was := endingOf(l.Frames, frame), FrameHeader(l.Last)
	hasGotSum := !was.isSummed() && now.Header.Salt() == l.Salt && [8]byte(now.Header[:]) == [8]byte(was[:])
	if now.Header != was && !hasGotSum {
		return nil
	}
	if now.Hash != l.LastPage {
		each(was.Page())
	}
	l.Last, l.Sum, l.LastPage = now.Header, now.Header.sum(), now.Hash
	return nil
}
