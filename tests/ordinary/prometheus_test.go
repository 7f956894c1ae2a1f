//go:build e2e && linux

package ordinary

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/klauspost/compress/snappy"
	"google.golang.org/protobuf/encoding/protowire"
)

// prometheus has a log, preallocated files that it maps into memory, and blocks that it merges and deletes in the background. Its
// configuration is empty, so it scrapes nothing.
var prometheus = program{
	name:  "prometheus",
	needs: []string{"prometheus"},
	serve: `
		exec prometheus --web.listen-address 127.0.0.1:$PORT --storage.tsdb.path $DATA/storage --config.file /dev/null \
			--web.enable-admin-api --web.enable-remote-write-receiver --log.level warn`,
	health:    "/-/ready",
	noteBytes: 2 << 10,
	newUser:   func(c *client) user { return prometheusUser{c} },
}

type prometheusUser struct{ *client }

func (prometheusUser) install() {}

func (u prometheusUser) create(id int, text string) {
	body := snappy.Encode(nil, writeRequest(id, text))
	u.send(request{method: http.MethodPost, path: "/api/v1/write", body: string(body)})
}

// writeRequest encodes a note as the message WriteRequest of the protocol for remote writes.
func writeRequest(id int, text string) []byte {
	label := appendField(nil, 1, []byte("__name__"))
	label = appendField(label, 2, []byte(seriesName(id)))
	series := appendField(nil, 1, label)
	for offset, letter := range text {
		sample := protowire.AppendTag(nil, 1, protowire.Fixed64Type)
		sample = protowire.AppendFixed64(sample, math.Float64bits(float64(letter)))
		sample = protowire.AppendTag(sample, 2, protowire.VarintType)
		sample = protowire.AppendVarint(sample, uint64(sampleTime(id, offset).UnixMilli()))
		series = appendField(series, 2, sample)
	}
	return appendField(nil, 1, series)
}

func appendField(message []byte, number protowire.Number, value []byte) []byte {
	message = protowire.AppendTag(message, number, protowire.BytesType)
	return protowire.AppendBytes(message, value)
}

func (u prometheusUser) read(id int) string {
	var response struct {
		Data struct {
			Result []struct{ Values [][2]any } // pairs of time and value
		}
	}
	end := sampleTime(id, 0).Add(time.Minute)
	u.decode(u.get(fmt.Sprintf("/api/v1/query?query=%s[2m]&time=%d", seriesName(id), end.Unix())), &response)
	var text []byte
	for _, series := range response.Data.Result {
		for _, sample := range series.Values {
			letter, _ := strconv.Atoi(fmt.Sprint(sample[1])) // another value makes the text differ
			text = append(text, byte(letter))
		}
	}
	return string(text)
}

func (u prometheusUser) remove(id int) {
	u.postForm("/api/v1/admin/tsdb/delete_series", url.Values{"match[]": {seriesName(id)}})
}

func (u prometheusUser) cleanUp() { u.postForm("/api/v1/admin/tsdb/clean_tombstones", nil) }
func (u prometheusUser) backUp()  { u.postForm("/api/v1/admin/tsdb/snapshot", nil) }

func (u prometheusUser) restore() {
	u.exec(`
		mv storage former
		mv former/snapshots/* storage
		rm -r former`)
}
