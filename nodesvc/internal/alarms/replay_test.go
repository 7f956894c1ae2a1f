package alarms

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
)

// image returns the image of a key, or nil.
func (l *log) image(key string) []byte {
	view, err := l.to.ViewKey(l.slot, []byte(key))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var image bytes.Buffer
	if err == nil {
		_, err = view.WriteTo(&image)
		err = errors.Join(err, view.Close())
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return image.Bytes()
}

func readerOf(image []byte) io.Reader {
	if image == nil {
		return nil
	}
	return bytes.NewReader(image)
}

func recordsToInstall(t *testing.T, key string, image []byte, paused bool) (records [][]byte) {
	for record, err := range Install([]byte(key), readerOf(image), paused) {
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, record)
	}
	return records
}

func (l *log) randomRecord(random *rand.Rand, key []byte) []byte {
	name, at := fmt.Sprint(random.IntN(6)), start.Add(time.Duration(random.IntN(100))*time.Second)
	var stored entry
	if l.to.InUse() {
		stored, _ = readEntry(l.to.slots().Slot(l.slot), key, name)
	}
	alarm := alarmAt(name, at)
	alarm.Every = float64(random.IntN(2) * 60)
	return [][]byte{
		Delete(key, name), Replay(key, name, at), Pause(key, random.IntN(2) == 0), put(key, alarm), put(key, alarm), DeleteKey(key),
		record{Do: opPut, Key: key, Alarm: &alarm, Order: stored.Order}.encode(),
		record{Do: opFailed, Key: key, Name: name, Order: stored.Order, At: at, Error: "no"}.encode(),
		record{Do: opDone, Key: key, Name: name, Order: stored.Order, At: at}.encode(),
		recordsToInstall(l.t, string(key), l.image("k0"), random.IntN(2) == 0)[0], Pause(nil, random.IntN(2) == 0),
	}[random.IntN(11)]
}

func TestImageAndRecordsOfOneKeyGiveItsLiveImage(t *testing.T) {
	random, l, scratch := rand.New(rand.NewPCG(3, 6)), &log{t: t, to: openTest(t, ""), slot: 5}, openTest(t, "")
	defer func() { closeTest(t, l.to); closeTest(t, scratch) }()
	images, since := make(map[string][]byte), make(map[string][]Logged)
	for step := range tier.Size(200, 1500) {
		key := fmt.Sprint("k", random.IntN(4))
		next := l.randomRecord(random, []byte(key))
		_, _ = l.apply(next)
		if of, ok := KeyOfRecord(next); ok {
			since[string(of)] = append(since[string(of)], Logged{l.position(), next})
		}
		records := func(yield func(Logged, error) bool) {
			for i := 0; i < len(since[key]) && yield(since[key][i], nil); i++ {
			}
		}
		var got bytes.Buffer
		exists, err := scratch.Replay([]byte(key), readerOf(images[key]), records, &got)
		if want := l.image(key); err != nil || exists != (want != nil) || !bytes.Equal(got.Bytes(), want) {
			t.Fatalf("step %d: %v\n%s\nwant\n%s", step, err, &got, want)
		}
		if random.IntN(8) == 0 {
			images[key], since[key] = l.image(key), nil
		}
	}
}

func TestInstall(t *testing.T) {
	l := &log{t: t, to: openTest(t, ""), slot: 1}
	defer closeTest(t, l.to)
	install := func(image []byte, paused bool) (records [][]byte) {
		records = recordsToInstall(t, "copy", image, paused)
		for _, record := range records {
			_, _ = l.apply(record)
		}
		return records
	}
	for i := range 12 {
		alarm := alarmAt(fmt.Sprintf("%02d", i), start.Add(-time.Duration(i)*time.Second))
		alarm.Body = strings.Repeat("x", api.AlarmBodyMax)
		_, _ = l.apply(put([]byte("source"), alarm))
	}
	_, _ = l.apply(put([]byte("copy"), alarmAt("old", start.Add(-time.Hour))))
	image := l.image("source")
	if records := install(image, false); len(records) < 2 || !bytes.Equal(l.image("copy"), image) {
		t.Errorf("after %d records, the copy differs from its source", len(records))
	}
	if sent := l.sendOrder("copy", start); len(sent) != 12 || sent[0] != "11" {
		t.Errorf("sent %v", sent)
	}
	if install(image, true); len(l.sendOrder("copy", start)) > 0 {
		t.Error("a paused alarm was sent")
	}
	if install(nil, true); l.image("copy") != nil || l.to.known.info(1).totals != (totals{waiting: 12}) {
		t.Errorf("left: %s, %+v", l.image("copy"), l.to.known.info(1).totals)
	}
	var err error
	for _, err = range Install([]byte("copy"), bytes.NewReader(image[:bytes.LastIndex(image, []byte("\n{"))]), false) {
	}
	if err == nil {
		t.Error("an image without its last alarm was accepted")
	}
}
