package alarms

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The layout of a slot. Numbers are big-endian, times in milliseconds since 1970. A name follows a key, which has its length before it.
//
//	alarms     0x01 | key | name                       → entry, as JSON
//	waiting    0x02 | key | time u64 | order u64 | name → nothing
//	first      0x03 | time u64 | key                   → nothing
//	keys       0x04 | key                              → keyInfo
//	troubled   0x05 | status | time u64 | order u64 | key | name → nothing
//	marks      0x06 | job u64 | token u64 | key, without its length → Mark, as JSON
//
// The first one has what has to be done, by key and name. The second has the alarms of a key that are neither dead nor paused in the order in which
// they are sent, and the third the time of the first of them, unless the key is paused. So the slot's next time is in one place, and a
// key with thousands of alarms does not delay others. The fifth is for operators, and the last one for jobs.
const (
	entryPart   byte = 0x01
	waitingPart byte = 0x02
	firstPart   byte = 0x03
	keyPart     byte = 0x04
	troublePart byte = 0x05
	markPart    byte = 0x06

	failingTrouble byte = 0x01
	deadTrouble    byte = 0x02
)

var format = slotstore.Format{
	Layout: "1", Snapshot: "stead alarms 1\n",
	HeaderSize: totalsSize, LocalSize: positionSize,
	KeyMax:   2 + 8 + 8 + 2 + api.KeyLengthMax + api.AlarmNameMax,
	ValueMax: 2 * (6*(api.AlarmBodyMax+api.AlarmHeadMax) + 16<<10), // with entry.Next; JSON has up to six bytes for one, such as \u0026 for &
	Valid: func(key, value []byte) bool {
		if key == nil {
			return len(value) == totalsSize
		}
		return (key[0] != keyPart || len(value) == keyInfoSize) && (key[0] != markPart || len(key) > 1+jobSize)
	},
}

// positionSize is the size of what a slot's header has of its position besides Applied, in bytes.
const positionSize = 8 + 8 + 8

// putPosition stores Service plus one, because after a restore there are only zeros.
func putPosition(dst []byte, at replication.AlarmsPosition) {
	binary.BigEndian.PutUint64(dst, uint64(at.Service)+1)
	binary.BigEndian.PutUint64(dst[8:], uint64(at.Trimmed))
	binary.BigEndian.PutUint64(dst[16:], uint64(at.TrimmedService))
}

// readPosition returns the position in a slot's header. After a restore it is not known which record changed the service's state last: any
// up to Applied may have.
func readPosition(header slotstore.Header) replication.AlarmsPosition {
	at := replication.AlarmsPosition{Applied: header.Applied, Service: header.Applied}
	if service := binary.BigEndian.Uint64(header.Local); service > 0 {
		at.Service = ownership.Seq(service - 1)
	}
	at.Trimmed = ownership.Seq(binary.BigEndian.Uint64(header.Local[8:]))
	at.TrimmedService = ownership.Seq(binary.BigEndian.Uint64(header.Local[16:]))
	return at
}

// moment is a time in milliseconds since 1970; 0: there is none.
type moment uint64

func momentOf(at time.Time) moment { return moment(max(1, at.UnixMilli())) }

func (m moment) time() time.Time { return time.UnixMilli(int64(min(m, math.MaxInt64))).UTC() }

func (m moment) append(dst []byte) []byte { return binary.BigEndian.AppendUint64(dst, uint64(m)) }

func readMoment(raw []byte) moment { return moment(binary.BigEndian.Uint64(raw)) }

// keyed returns a database key that begins with a part and a sharding key.
func keyed(part byte, key []byte) []byte {
	dst := make([]byte, 0, 3+len(key)+16+api.AlarmNameMax)
	return appendLengthKey(append(dst, part), key)
}

func appendLengthKey(dst, key []byte) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(key))), key...)
}

var errLayout = errors.New("malformed key in the store of alarms")

// cutKey splits what appendLengthKey has appended from what follows.
func cutKey(raw []byte) (key, rest []byte, err error) {
	if len(raw) < 2 || len(raw) < 2+int(binary.BigEndian.Uint16(raw)) {
		return nil, nil, errLayout
	}
	end := 2 + int(binary.BigEndian.Uint16(raw))
	return raw[2:end], raw[end:], nil
}

// after returns the end of the range of database keys that begin with prefix.
func after(prefix []byte) []byte {
	end := append([]byte(nil), prefix...)
	for i := len(end) - 1; ; i-- {
		if end[i]++; end[i] != 0 { // the first byte is a part, so this ends there
			return end[:i+1]
		}
	}
}

func entryKey(key []byte, name string) []byte { return append(keyed(entryPart, key), name...) }

func waitingKey(key []byte, e *entry) []byte {
	dst := binary.BigEndian.AppendUint64(momentOf(e.At).append(keyed(waitingPart, key)), e.Order)
	return append(dst, e.Name...)
}

func troubleKey(key []byte, e *entry) []byte {
	kind := failingTrouble
	if e.Status == api.AlarmDead {
		kind = deadTrouble
	}
	dst := binary.BigEndian.AppendUint64(momentOf(e.At).append([]byte{troublePart, kind}), e.Order)
	return append(appendLengthKey(dst, key), e.Name...)
}

// keyInfo is what the store knows of a key that has alarms or is paused.
type keyInfo struct {
	waiting, dead uint32
	paused        bool
	first         moment // when the first alarm is due, as in firstPart
}

// firstKey returns the database key in firstPart; empty: there is none.
func (i keyInfo) firstKey(key []byte) string {
	if i.first == 0 {
		return ""
	}
	return string(append(i.first.append([]byte{firstPart}), key...))
}

const keyInfoSize = 4 + 4 + 1 + 8

func (i keyInfo) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, i.waiting), i.dead)
	return i.first.append(append(dst, flagOf(i.paused)))
}

func readKeyInfo(raw []byte) (i keyInfo, err error) {
	if len(raw) != keyInfoSize {
		return i, errLayout
	}
	i.waiting, i.dead, i.paused = binary.BigEndian.Uint32(raw), binary.BigEndian.Uint32(raw[4:]), raw[8] != 0
	i.first = readMoment(raw[9:])
	return i, nil
}

// totals is the header of a slot: how many alarms it has.
type totals struct {
	waiting, failing, dead uint64
	pausedKeys             uint64 // and alarms that are paused by themselves
	paused                 bool   // the whole slot
	hasMarks               bool
}

const totalsSize = 4*8 + 1

// Bits of the last byte of totals.
const (
	pausedBit   = 1
	hasMarksBit = 2
)

func readTotals(raw []byte) totals {
	return totals{
		waiting: binary.BigEndian.Uint64(raw), failing: binary.BigEndian.Uint64(raw[8:]), dead: binary.BigEndian.Uint64(raw[16:]),
		pausedKeys: binary.BigEndian.Uint64(raw[24:]), paused: raw[32]&pausedBit != 0, hasMarks: raw[32]&hasMarksBit != 0,
	}
}

func (t totals) put(raw []byte) {
	binary.BigEndian.PutUint64(raw, t.waiting)
	binary.BigEndian.PutUint64(raw[8:], t.failing)
	binary.BigEndian.PutUint64(raw[16:], t.dead)
	binary.BigEndian.PutUint64(raw[24:], t.pausedKeys)
	raw[32] = flagOf(t.paused)*pausedBit | flagOf(t.hasMarks)*hasMarksBit
}

// has reports whether the slot may have alarms of a status, or any if there is none.
func (t totals) has(status api.AlarmStatus) bool {
	switch status {
	case api.AlarmPaused:
		return t.paused || t.pausedKeys > 0
	case api.AlarmFailing:
		return t.failing > 0
	case api.AlarmDead:
		return t.dead > 0
	default:
		return t != totals{}
	}
}

func flagOf(set bool) byte {
	if set {
		return 1
	}
	return 0
}
