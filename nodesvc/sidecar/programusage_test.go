//go:build linux

package sidecar

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/annexkey"
	"github.com/stead-io/stead/internal/keylist"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/wait"
)

// used returns the requests, bytes in, bytes out and CPU seconds of a key.
func (p perKey) used(key string) (sum [4]float64) {
	p.t.Helper()
	query, _ := json.Marshal(keylist.UsageQuery{Slots: []api.Slot{p.slot(key)}, Key: []byte(key), From: time.Now().AddDate(0, 0, -1), To: time.Now()})
	var result map[api.Slot][]api.KeyUsage
	if err := json.Unmarshal([]byte(p.want(p.operate("POST", api.NodeKeysPath+keylist.UsageName, key, string(query)), http.StatusOK, key)), &result); err != nil {
		p.t.Fatal(err)
	}
	u := result[p.slot(key)][0]
	for day := range u.Requests {
		sum = [4]float64{sum[0] + float64(u.Requests[day]), sum[1] + float64(u.BytesIn[day]), sum[2] + float64(u.BytesOut[day]), sum[3] + u.CPUSeconds[day]}
	}
	return sum
}

// TestUsageCounts: a direct transfer counts once, a socket with its bytes, a child that has ended with its CPU time, and a crash not at all.
func TestUsageCounts(t *testing.T) {
	p := openPerKey(t, func(c *Config) {
		c.Node.ControlPlane, c.Node.PublicListen = solo.NewStateful(api.StateManaged, allowDirect), "127.0.0.1:0"
	}, "acme")
	f := func(requests, in, out float64) {
		t.Helper()
		wait.For(t, fmt.Sprint("the usage ", requests, in, out), func() bool { got := p.used("acme"); return [3]float64(got[:3]) == [3]float64{requests, in, out} })
	}
	p.succeed("acme", "/write/page", "12345")
	p.succeed("acme", "/read/page", "")
	f(2, 5, 5)

	redirect := get(t, p.sidecar.Addr(), "/download/8388608", api.HeaderDirect+": http://shop.example", api.HeaderKey+": acme")
	address, path, _ := strings.Cut(strings.TrimPrefix(redirect.header.Get("Location"), "http://"), "/")
	get(t, address, "/"+path)
	f(3, 5, 5+8<<20)

	conn, err := net.Dial("tcp", p.sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET /echo HTTP/1.1\r\nHost: a\r\n%s: acme\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", api.HeaderKey)
	if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(response, err)
	}
	_, _ = io.WriteString(conn, "\x81\x01a")
	f(4, 8, 8+8<<20)

	p.succeed("acme", "/spin", "")
	before := p.used("acme")
	p.want(p.send("acme", "/crash/page", "1"), http.StatusServiceUnavailable, string(api.CodeWriteUndone))
	if after := p.used("acme"); before[3] < 0.9 || after[3] > before[3]+0.9 || [3]float64(after[:3]) != [3]float64(before[:3]) {
		t.Errorf("the usage was %v before the crash, and is %v", before, after)
	}
	wait.For(t, "the crash in the log", func() bool {
		log := p.sidecar.programs().Logs
		got, _ := log.Lines(p.slot("acme"), []byte("acme"), time.Time{}, "", 1)
		return got.Lines[0].Event == api.KeyLogCrashed && strings.Contains(got.Lines[0].Text, "exit status 2")
	})
	p.want(p.operate("PUT", nodecall.KeyPath, api.EncodeKey(annexkey.Usage.Of([]byte("acme"))), ""), http.StatusBadRequest, "reserved")
}
