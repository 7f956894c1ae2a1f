//go:build linux

package keydir

import (
	"io"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// logger is a program that has a log open.
type logger struct {
	idle
	hasMapping bool
}

func (l *logger) MayMap(uint64, string) bool { return l.hasMapping }

// openLog returns a log of some bytes, which a cut has seen open.
func (p *pair) openLog(name string, access, size int) *os.File {
	p.program = new(logger)
	log := p.openAgain(name, access|os.O_CREATE|os.O_APPEND)
	_, err := log.WriteString(noise(size))
	check(p.t, err, os.Chtimes(p.at(name), time.Unix(1, 0), time.Time{}))
	p.isImpatient = true
	p.cut()
	p.isImpatient = false
	return log
}

func (p *pair) openAgain(name string, flags int) *os.File {
	file, err := os.OpenFile(p.at(name), flags, 0o644)
	check(p.t, err)
	p.t.Cleanup(func() { _ = file.Close() })
	return file
}

func (p *pair) append(log *os.File) {
	_, err := log.WriteString("another line\n")
	check(p.t, err)
}

// overwrite changes bytes in the middle of a log, and not by its descriptor's appends.
func (p *pair) overwrite(file *os.File) {
	_, err := unix.Pwrite(int(file.Fd()), []byte("overwritten"), restSizeMin/2)
	check(p.t, err)
}

func (p *pair) setFlags(file *os.File, flags int) {
	_, err := unix.FcntlInt(file.Fd(), unix.F_SETFL, flags)
	check(p.t, err)
}

// TestOverwritesOfOpenLogs: whatever else a program does to a log beside an append, the cut has it.
func TestOverwritesOfOpenLogs(t *testing.T) {
	f := func(name string, access int, change func(p *pair, log *os.File)) {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			log := p.openLog("log", access, restSizeMin+100)
			change(p, log)
			p.append(log)
			p.cut()
			p.wantReplicated()
		})
	}
	f("append", os.O_WRONLY, func(*pair, *os.File) {})
	f("filled again with the same end", os.O_WRONLY, func(p *pair, log *os.File) {
		files, err := os.ReadFile(p.elsewhere() + "/log")
		files[restSizeMin/2]++
		check(t, err, log.Truncate(0))
		_, err = log.Write(files)
		check(t, err)
	})
	if testing.Short() {
		return
	}
	f("append by a descriptor that reads", os.O_RDWR, func(p *pair, log *os.File) { p.append(log); p.cut(); check(t, p.audit()) })
	f("hole", os.O_WRONLY, func(_ *pair, log *os.File) {
		check(t, unix.Fallocate(int(log.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, restSizeMin/2))
	})
	f("truncated within its last page", os.O_WRONLY, func(p *pair, log *os.File) {
		check(t, log.Truncate(restSizeMin-10), log.Truncate(restSizeMin+200))
	})
	f("truncated by its path", os.O_WRONLY, func(p *pair, log *os.File) {
		check(t, os.Truncate(p.at("log"), 1000))
		_, err := log.WriteString(noise(2 * restSizeMin))
		check(t, err)
	})
	f("emptied", os.O_WRONLY, func(_ *pair, log *os.File) { check(t, log.Truncate(0)) })
	f("rotated", os.O_WRONLY, func(p *pair, _ *os.File) {
		check(t, os.Rename(p.at("log"), p.at("log.1")))
		p.write("log", noise(2*restSizeMin))
	})
	f("second descriptor", os.O_WRONLY, func(p *pair, log *os.File) {
		second := p.openAgain("log", os.O_WRONLY)
		p.append(log)
		p.cut()
		p.overwrite(second)
	})
	f("second descriptor that is closed", os.O_WRONLY, func(p *pair, _ *os.File) {
		second := p.openAgain("log", os.O_WRONLY)
		p.events.forgetOpen("log")
		p.overwrite(second)
		check(t, second.Close())
	})
	f("flag cleared", os.O_WRONLY, func(p *pair, log *os.File) {
		p.setFlags(log, 0)
		p.overwrite(log)
	})
	f("flag cleared for a moment", os.O_WRONLY, func(p *pair, log *os.File) {
		p.setFlags(log, 0)
		p.overwrite(log)
		p.setFlags(log, os.O_APPEND)
	})
	f("hole within a block", os.O_WRONLY, func(_ *pair, log *os.File) {
		check(t, unix.Fallocate(int(log.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 700, 100))
	})
	f("flag cleared for a write alone", os.O_WRONLY, func(p *pair, log *os.File) {
		p.setFlags(log, 0)
		p.overwrite(log)
		p.setFlags(log, os.O_APPEND)
		p.cut()
	})
	f("mapped for a moment", os.O_RDWR, func(_ *pair, log *os.File) {
		mapping, err := unix.Mmap(int(log.Fd()), 0, restSizeMin, unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, err)
		mapping[9]++
		check(t, unix.Munmap(mapping))
	})
	f("mapped by a descriptor that is closed", os.O_RDWR, func(p *pair, log *os.File) {
		mapping, err := unix.Mmap(int(log.Fd()), 0, restSizeMin, unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, err)
		t.Cleanup(func() { _ = unix.Munmap(mapping) })
		second := p.openAgain("log", os.O_WRONLY|os.O_APPEND)
		p.events.forgetOpen("log")
		check(t, unix.Dup3(int(second.Fd()), int(log.Fd()), unix.O_CLOEXEC))
		p.program.(*logger).hasMapping = true
		mapping[9]++
	})
	f("mapped while a cut opens it", os.O_WRONLY, func(p *pair, _ *os.File) {
		second := p.openAgain("log", os.O_RDWR)
		mapping, err := unix.Mmap(int(second.Fd()), 0, restSizeMin, unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, err, second.Close())
		t.Cleanup(func() { _ = unix.Munmap(mapping) })
		p.events.forgetOpen("log")
		p.program.(*logger).hasMapping = true
		mapping[9]++
	})
	f("mapped while it rests", os.O_WRONLY, func(p *pair, log *os.File) {
		p.awaitRest("log")
		second := p.openAgain("log", os.O_RDWR)
		mapping, err := unix.Mmap(int(second.Fd()), 0, restSizeMin, unix.PROT_WRITE, unix.MAP_SHARED)
		check(t, err, second.Close())
		t.Cleanup(func() { _ = unix.Munmap(mapping) })
		p.program.(*logger).hasMapping = true
		p.cut()
		p.append(log)
		p.cut()
		mapping[9]++
	})
}

// TestAuditOfRewrittenEnd: a program may cut off a file's last byte before each append, as for a JSON array.
func TestAuditOfRewrittenEnd(t *testing.T) {
	tier.Long(t)
	p := newPair(t)
	log := p.openLog("log", os.O_WRONLY, restSizeMin+100)
	wait.For(t, "an audit to end", func() bool {
		end, err := log.Seek(0, io.SeekEnd)
		check(t, err, log.Truncate(end-1))
		p.append(log)
		isDone, _ := p.Audit(p.tryCut, true)
		return isDone
	})
	p.wantReplicated()
}
