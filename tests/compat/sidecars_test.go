//go:build linux

package compat

import (
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// sidecarsSeen is what clients saw of a release's sidecars before they ended.
type sidecarsSeen struct {
	Kind   string            // sqlite or memory
	End    string            // stopped or killed
	Lines  map[string]string // by percent-encoded key
	Alarms map[string]struct {
		Key   string
		Shown object
	} // by name
}

// TestSidecars starts today's sidecars on the directories that those of each release left.
func TestSidecars(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	files, err := filepath.Glob("testdata/*/sidecars/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has stored anything: %v", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(file, ".json")
		t.Run(strings.TrimPrefix(name, "testdata/"), func(t *testing.T) {
			s := &sidecars{t: t, dir: unpack(t, name+".tar.gz")}
			text, err := os.ReadFile(file)
			if err == nil {
				err = json.Unmarshal(text, &s.want)
			}
			if err != nil {
				t.Fatal(err)
			}
			s.test()
		})
	}
}

// sidecars is a cluster on recorded directories.
type sidecars struct {
	t              *testing.T
	dir            string
	control, proxy string
	want           sidecarsSeen
}

func (s *sidecars) test() {
	s.control = startControl(s.t, filepath.Join(s.dir, "c1"))
	running := []*cluster.Process{s.start("s1"), s.start("s2")}
	s.proxy = startProxy(s.t, s.t.TempDir(), s.control)
	s.awaitReplicas()
	s.compare("after the start")

	recorded := maps.Clone(s.want.Lines)
	for key := range recorded {
		s.request("POST", "/"+key+"/add", "today")
		s.want.Lines[key] += "today\n"
	}
	for _, sidecar := range running {
		sidecar.Stop()
		s.compare("without " + sidecar.Name)
		sidecar.Start()
		s.awaitReplicas()
	}
	if aside, _ := filepath.Glob(s.dir + "/s?/set-aside/*"); s.want.End == "stopped" && len(aside) > 0 {
		s.t.Errorf("after an orderly stop, files were set aside: %q", aside)
	}
	s.resumeAlarm()

	stead(s.t, "restore", filepath.Join(s.dir, "backup"), "--over", "--yes", "--control", s.control)
	s.want.Lines = recorded
	s.compare("after the restore")
}

// start starts a sidecar with its service, and waits until it has registered.
func (s *sidecars) start(id string) *cluster.Process {
	upstream, directory := cluster.FreeAddress(s.t), filepath.Join(s.dir, id+"-service")
	_, port, _ := net.SplitHostPort(upstream)
	state := "--memory-state"
	if s.want.Kind == "sqlite" {
		state = "--sqlite=" + directory + "/{key}.db"
	}
	boot := get(s.t, s.control, "/v1/nodes/"+id)["boot"]
	process := cluster.Run(s.t, id, cluster.Binary(s.t), "sidecar", "--id", id, "--data-dir", filepath.Join(s.dir, id), "--control", s.control,
		"--listen", cluster.FreeAddress(s.t), "--ttl", "10m", "--health", "", "--upstream", upstream, state,
		"--", "python3", "testdata/service.py", port, directory, s.want.Kind)
	wait.For(s.t, id+" to register", func() bool { return get(s.t, s.control, "/v1/nodes/"+id)["boot"] != boot })
	return process
}

// awaitReplicas waits until both sidecars are in sync for every slot, and the wanted one is its primary.
func (s *sidecars) awaitReplicas() {
	wait.For(s.t, "two replicas of each slot", func() bool {
		slots, _ := get(s.t, s.control, "/v1/slots")["slots"].([]any)
		for _, slot := range slots {
			isr, _ := slot.(object)["isr"].([]any)
			want, _ := slot.(object)["want"].([]any)
			if len(isr) != 2 || len(want) != 2 || isr[0].(object)["node"] != want[0] {
				return false
			}
		}
		return len(slots) > 0
	})
}

// request returns the body of a successful response. It sends the request again while a slot moves.
func (s *sidecars) request(method, path, body string) []byte {
	s.t.Helper()
	var got response
	wait.For(s.t, method+" "+path, func() bool {
		got = send(s.t, method, "http://"+s.proxy+path, []byte(body))
		return got.status != http.StatusServiceUnavailable && got.status != http.StatusBadGateway
	})
	if got.status != http.StatusOK {
		s.t.Fatalf("%s %s: %d %s", method, path, got.status, got.body)
	}
	return got.body
}

// compare checks the lines of every key, and every alarm.
func (s *sidecars) compare(when string) {
	s.t.Helper()
	for name, alarm := range s.want.Alarms {
		if at, _ := time.Parse(time.RFC3339, alarm.Shown["at"].(string)); name == "waiting" && time.Until(at) < time.Hour {
			delete(s.want.Lines, alarm.Key) // the alarm is sent, and adds a line
			continue
		}
		var shown object
		if err := json.Unmarshal(s.request("GET", "/.stead/alarms/"+name+"?key="+alarm.Key, ""), &shown); err != nil {
			s.t.Fatal(err)
		}
		same(s.t, when+", alarm "+name, alarm.Shown, shown)
	}
	for key, lines := range s.want.Lines {
		same(s.t, when+", key "+key, lines, string(s.request("GET", "/"+key+"/lines", "")))
	}
}

// resumeAlarm checks that the service gets the paused alarm.
func (s *sidecars) resumeAlarm() {
	alarm := s.want.Alarms["paused"]
	stead(s.t, "alarms", "resume", alarm.Key, "--control", s.control)
	wait.For(s.t, "the paused alarm", func() bool {
		return string(s.request("GET", "/"+alarm.Key+"/lines", "")) == s.want.Lines[alarm.Key]+"from the paused alarm\n"
	})
}
