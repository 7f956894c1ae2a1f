//go:build e2e && linux

package ordinary

import "net/url"

// victoriaMetrics writes small tables, merges them in the background, and deletes the old ones. Its snapshots consist of hard and symbolic links.
var victoriaMetrics = program{
	name:  "victoriametrics",
	needs: []string{"victoria-metrics", "vmbackup", "vmrestore"},
	serve: `
		exec victoria-metrics -httpListenAddr 127.0.0.1:$PORT -storageDataPath $DATA/storage \
			-retentionPeriod 50y -memory.allowedBytes 64MiB -loggerLevel WARN`,
	noteBytes: 2 << 10,
	savesLate: true,
	newUser:   func(c *client) user { return &victoriaMetricsUser{client: c} },
}

type victoriaMetricsUser struct {
	*client
	hasWritten bool // since the last flush
}

func (*victoriaMetricsUser) install() {}

func (u *victoriaMetricsUser) create(id int, text string) {
	var values, times []int64
	for offset, letter := range text {
		values = append(values, int64(letter))
		times = append(times, sampleTime(id, offset).UnixMilli())
	}
	u.postJSON("/api/v1/import", object{"metric": object{"__name__": seriesName(id)}, "values": values, "timestamps": times})
	u.hasWritten = true
}

// read flushes first, because a query does not see the newest samples.
func (u *victoriaMetricsUser) read(id int) string {
	if u.hasWritten {
		u.postForm("/internal/force_flush", nil)
		u.hasWritten = false
	}
	var series struct{ Values []rune }
	u.decode(u.get("/api/v1/export?match[]="+seriesName(id)), &series)
	return string(series.Values)
}

func (u *victoriaMetricsUser) remove(id int) {
	u.postForm("/api/v1/admin/tsdb/delete_series", url.Values{"match[]": {seriesName(id)}})
}

func (u *victoriaMetricsUser) cleanUp() { u.postForm("/internal/force_merge", nil) }

func (u *victoriaMetricsUser) backUp() {
	var created struct{ Snapshot string }
	u.decode(u.postForm("/snapshot/create", nil), &created)
	u.exec(`vmbackup ` + victoriaMetricsTool + ` -dst fs://$DATA/backup -snapshotName ` + created.Snapshot)
	u.postForm("/snapshot/delete_all", nil)
}

func (u *victoriaMetricsUser) restore() {
	u.exec(`vmrestore ` + victoriaMetricsTool + ` -src fs://$DATA/backup`)
}

// victoriaMetricsTool has the flags of vmbackup and vmrestore, which always listen on a port.
const victoriaMetricsTool = "-httpListenAddr 127.0.0.1:0 -storageDataPath $DATA/storage -loggerLevel WARN"
