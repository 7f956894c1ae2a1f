//go:build linux

package compat

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// sidecarsSeen is what clients saw of a release's sidecars before they ended.
type sidecarsSeen struct {
	Kind   string            // sqlite, files, per-key, deployed, image or memory
	End    string            // stopped or killed
	Lines  map[string]string // by percent-encoded key
	Alarms map[string]struct {
		Key   string
		Shown object
	} // by name
	Control  map[string]object // responses of the control API, by path
	Deployed *deployedSeen     // nil for the other kinds
	Tenants  *tenantsSeen      // nil also below level 13
	Tokens   *tokensSeen       // nil also below level 15
	Image    *imageSeen        // nil for the other kinds
	Lives    map[string]string // by percent-encoded key; only with --per-key, from level 15 on
	Large    *struct {
		Text    string
		Repeats int
	} // the line of the key "large", which is in blobs; nil below level 13, for state in memory, and for images
	Marks map[string]string // the extended attribute of a file, by key; only with files, from level 17 on
	Noise string            // SHA-256 of the lines of the key "noise", whose blob the logs and stores share; empty if there is no such key
}

// TestSidecars starts today's sidecars on the directories that those of each release left, and gives each cluster the newest level. Without
// -short, the last release first takes over again.
func TestSidecars(t *testing.T) {
	files, err := filepath.Glob("testdata/*/sidecars/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has stored anything: %v", err)
	}
	for _, file := range files {
		name := strings.TrimSuffix(file, ".json")
		t.Run(strings.TrimPrefix(name, "testdata/"), func(t *testing.T) {
			t.Parallel()
			s := unpackSidecars(t, name)
			s.testStart()
			if !testing.Short() || s.release == lastRelease {
				s.testUse()
			}
			if !testing.Short() && s.release == lastRelease {
				s.testGoingBack()
				switchTo(t, cluster.Binary(t), (*cluster.Process).Stop, s.control, s.proxy, s.running)
			}
			raiseLevel(t, s.control.address)
			s.addLines("at the newest level")
			s.compare("at the newest level")
			s.checkNothingAside()
		})
	}
}

// TestLargeFiles adds large rows and files to a key of each release without blobs.
func TestLargeFiles(t *testing.T) {
	t.Parallel()
	for release, kind := range map[string]string{"67d8b19": "sqlite", level11Release: "files", level12Release: "per-key"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			s := unpackSidecars(t, "testdata/"+release+"/sidecars/"+kind+"-stopped")
			s.startAll()
			awaitBlobs(t, s.control.address, s.dir, s.running, s.addLarge)
			s.compare("with blobs")
			s.checkNothingAside()
		})
	}
}

// TestBlobsGoBack has the last release read the blobs that today's binary writes.
func TestBlobsGoBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	forReleases(t, []string{lastRelease}, "per-key-stopped", func(t *testing.T, s *sidecars) {
		s.startAll()
		s.addLarge()
		goBack(t, (*cluster.Process).Stop, s.control, s.proxy, s.running)
		s.compare("after going back")
		s.checkNothingAside()
	})
}

// TestDeletedFilesGoBack: the last release serves a key with a guard and a list of deleted files.
func TestDeletedFilesGoBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	forReleases(t, []string{lastRelease}, "per-key-stopped", func(t *testing.T, s *sidecars) {
		s.startAll()
		s.addLines("today")
		guards, _ := filepath.Glob(s.dir + "/s?/keys/*/closed-1/a-guard.*") // the pattern is valid
		if len(guards) != 1 {
			t.Fatalf("the guards are %q", guards)
		}
		draft := filepath.Join(guards[0], "../data/draft")
		if err := os.WriteFile(draft, []byte("a draft"), 0o600); err != nil {
			t.Fatal(err)
		}
		s.addLines("with a draft")
		if err := os.Remove(draft); err != nil {
			t.Fatal(err)
		}
		s.addLines("without it")
		if listed := string(s.stead("keys", "kept", "closed-1", "--deleted")); !strings.Contains(listed, "draft") {
			t.Fatalf("the deleted file is not listed:\n%s", listed)
		}

		goBack(t, (*cluster.Process).Stop, s.control, s.proxy, s.running)
		s.addLines("by the release")
		s.compare("after going back")
		switchTo(t, cluster.Binary(t), (*cluster.Process).Stop, s.control, s.proxy, s.running)
		s.compare("after the second upgrade")
		s.stead("keys", "kept", "closed-1", "--deleted") // the file may have expired, but the list must be readable
		s.checkNothingAside()
	})
}

// TestUpgradeOfHeldCluster: the last release holds a cluster at level 16, and today's binary replaces one process at a time. One sidecar
// comes before the member, as it can on Kubernetes.
func TestUpgradeOfHeldCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	forReleases(t, []string{level16Release}, "per-key-stopped", func(t *testing.T, s *sidecars) {
		s.binary = cluster.BinaryOf(t, lastRelease)
		s.control = startControlOf(t, s.binary, filepath.Join(s.dir, "c1"))
		s.stead("cluster", "set", "level=hold")
		first, second := s.start("s1"), s.start("s2")
		s.proxy = startProxy(t, t.TempDir(), s.control.address)
		replace := func(process *cluster.Process, level int) {
			t.Helper()
			process.Stop()
			process.Upgrade(cluster.Binary(t))
			process.Start()
			wait.For(t, fmt.Sprint("level ", level), func() bool { return get(t, s.control.address, "/v1/cluster")["level"] == float64(level) })
			awaitReplicas(t, s.control.address)
			s.addLines("after " + process.Name)
			s.compare("after " + process.Name)
		}
		awaitReplicas(t, s.control.address)
		replace(first, api.LevelLowest)
		replace(s.control.Process, api.LevelOldest)
		replace(second, api.LevelOldest)
		s.checkNothingAside()
	})
}

// TestNodesStartLate: the recorded nodes have been down for days. They keep their slots if they start some seconds after the members.
func TestNodesStartLate(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level12Release)), "sqlite-stopped", func(t *testing.T, s *sidecars) {
		control := startControl(t, filepath.Join(s.dir, "c1"))
		lastChange := func() object { return get(t, control.address, "/v1/ring/changes")["changes"].([]any)[0].(object) }
		if recorded := lastChange()["id"]; wait.Within(6*time.Second, func() bool { return lastChange()["id"] != recorded }) {
			t.Errorf("before the nodes could start: %v", lastChange())
		}
	})
}

// forReleases runs a subtest on one recorded cluster of each release.
func forReleases(t *testing.T, releases []string, name string, test func(*testing.T, *sidecars)) {
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			test(t, unpackSidecars(t, "testdata/"+release+"/sidecars/"+name))
		})
	}
}

func unpackSidecars(t *testing.T, name string) *sidecars {
	service, err := filepath.Abs("testdata/service.py")
	if err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(filepath.Base(name), "image-") {
		needImages(t)
	}
	s := &sidecars{t: t, binary: cluster.Binary(t), dir: unpack(t, name+".tar.gz"), service: []string{"--", cluster.Python(t), "-S", service}}
	s.release = strings.Split(name, "/")[1]
	s.archiveFlags = archiveFlags(t, s.dir)
	readJSON(t, name+".json", &s.want)
	if large := s.want.Large; large != nil {
		s.want.Lines["large"] = strings.Repeat(large.Text, large.Repeats) + "\n"
		checkRecordedBlobs(t, s.dir, "s1/state", "s2/state")
	}
	if s.want.Noise != "" {
		checkRecordedBlobs(t, s.dir, "s1/log/log", "s2/log/log")
	}
	if s.want.Tenants != nil {
		s.recordedAside = s.filesAside()
	}
	return s
}

// sidecars is a cluster on recorded directories.
type sidecars struct {
	t              *testing.T
	release        string
	binary         string // of the sidecars
	dir            string
	recordedAside  []string // the files that the release has kept
	service        []string // the end of a sidecar's command line, without the service's arguments
	archiveFlags   []string
	control, proxy server
	https          string // the proxy's address for TLS, if the cluster has hosts
	running        []*cluster.Process
	want           sidecarsSeen
}

// testStart compares the cluster with what clients saw of the release.
func (s *sidecars) testStart() {
	var flags []string
	if s.want.End == "stopped" { // otherwise the member's state is in its log
		flags = frequentSnapshots
	}
	s.startAll(flags...)
	s.compare("after the start")
	for path, shown := range s.want.Control {
		same(s.t, path, shown, get(s.t, s.control.address, path))
	}
	s.compareKept("after the start")
	if s.want.Large != nil {
		s.stead("slots", "check") // it reads the blobs of logs and followers, too
	}
}

// testUse writes, stops each sidecar in turn, and restores the recorded backup.
func (s *sidecars) testUse() {
	recorded := maps.Clone(s.want.Lines)
	s.addLines("today")
	if s.archiveFlags != nil {
		s.stead("archive", "drill", "--all")
	}
	for _, sidecar := range s.running {
		sidecar.Stop()
		s.compare("without " + sidecar.Name)
		sidecar.Start()
		awaitReplicas(s.t, s.control.address)
	}
	s.checkNothingAside()
	s.resumeAlarm()

	s.stead("restore", filepath.Join(s.dir, "backup"), "--replace", "--yes")
	s.want.Lines = recorded
	s.compare("after the restore")
}

// testGoingBack writes with today's binary, and has the release continue.
func (s *sidecars) testGoingBack() {
	backup := filepath.Join(s.t.TempDir(), "backup")
	s.addLines("before going back")
	s.stead("keys", "limit", "closed-1", "--rate", "1000/s")
	s.stead("keys", "each", "GET", "/{key}/lines", "--prefix", "open")
	s.stead("backup", "--out", backup)
	s.addLines("after the backup")

	end := map[string]func(*cluster.Process){"stopped": (*cluster.Process).Stop, "killed": (*cluster.Process).Kill}[s.want.End]
	released := goBack(s.t, end, s.control, s.proxy, s.running)
	s.compare("after going back")
	s.compareKept("after going back")
	limits, _ := get(s.t, s.control.address, "/v1/keys/limits")["keys"].([]any)
	recorded := s.want.Control["/v1/keys/limits"]["keys"].([]any)
	same(s.t, "the number of limits", len(recorded)+1, len(limits))
	job := "/v1/jobs/2"
	if s.want.Control[job] != nil { // a rollback
		job = "/v1/jobs/3"
	}
	same(s.t, "today's job", "done", get(s.t, s.control.address, job)["status"])
	s.checkNothingAside()
	if s.want.End == "killed" {
		return // a backup does not depend on that
	}

	run(s.t, released, "restore", backup, "--replace", "--yes", "--control", s.control.address)
	for key, lines := range s.want.Lines {
		s.want.Lines[key] = strings.TrimSuffix(lines, "after the backup\n")
	}
	s.compare("after the release has restored today's backup")
}

// startAll starts the member, the sidecars and a new proxy, and waits for the replicas.
func (s *sidecars) startAll(memberFlags ...string) {
	s.control = startControl(s.t, filepath.Join(s.dir, "c1"), append(s.sealFlags(), memberFlags...)...)
	s.running = []*cluster.Process{s.start("s1"), s.start("s2")}
	s.startProxy(s.t.TempDir())
	awaitReplicas(s.t, s.control.address)
}

func (s *sidecars) startProxy(dir string) {
	flags := s.sealFlags()
	if flags != nil {
		s.https = cluster.FreeAddress(s.t)
		flags = append(flags, "--https-listen", s.https)
	}
	s.proxy = startProxy(s.t, dir, s.control.address, flags...)
}

// sealFlags returns the flags that members and proxies need for the recorded certificate, if there is one.
func (s *sidecars) sealFlags() []string {
	if s.want.Deployed == nil {
		return nil
	}
	return []string{"--seal-key", filepath.Join(s.dir, "seal.key")}
}

// start starts a sidecar with its service, and waits until it has registered.
func (s *sidecars) start(id string) *cluster.Process {
	control := s.control.address
	boot := get(s.t, control, "/v1/nodes/"+id)["boot"]
	flags := []string{"sidecar", "--id", id, "--data-dir", filepath.Join(s.dir, id), "--control", control,
		"--listen", cluster.FreeAddress(s.t), "--ttl", "10m", "--health", ""}
	process := cluster.RunIn(s.t, s.dir, id, s.binary, slices.Concat(flags, s.archiveFlags, s.serviceFlags(id))...)
	wait.For(s.t, id+" to register", func() bool { return get(s.t, control, "/v1/nodes/"+id)["boot"] != boot })
	return process
}

// serviceFlags returns the flags for the kind of state, and the service's command.
func (s *sidecars) serviceFlags(id string) []string {
	if s.want.Image != nil {
		return []string{"--per-key", "--allow-deploy", "--sandbox"}
	}
	if flags := map[string][]string{"per-key": {"--per-key"}, "deployed": {"--per-key", "--allow-deploy"}}[s.want.Kind]; flags != nil {
		return slices.Concat(flags, s.service, []string{"{port}", "{data}", "per-key"})
	}
	upstream, directory := cluster.FreeAddress(s.t), filepath.Join(s.dir, id+"-service")
	_, port, _ := net.SplitHostPort(upstream)
	sqlite := "--sqlite=" + directory + "/{key}.db"
	state := map[string][]string{"memory": {"--memory-state"}, "sqlite": {sqlite}, "files": {sqlite, "--files=" + directory + "/uploads/{key}/"}}
	return slices.Concat(state[s.want.Kind], []string{"--upstream", upstream}, s.service, []string{port, directory, s.want.Kind})
}

func (s *sidecars) stead(args ...string) []byte {
	s.t.Helper()
	return stead(s.t, append(args, "--control", s.control.address)...)
}

// addLines adds a line to every key.
func (s *sidecars) addLines(line string) {
	for key := range s.want.Lines {
		s.request("POST", "/"+key+"/add", line)
		s.want.Lines[key] += line + "\n"
	}
}

// addLarge adds a line that is enough for a blob to one key.
func (s *sidecars) addLarge() {
	line := string(largeContent())
	s.request("POST", "/closed-1/add", line)
	s.want.Lines["closed-1"] += line + "\n"
}

func (s *sidecars) filesAside() []string {
	files, _ := filepath.Glob(s.dir + "/s?/set-aside/*") // the pattern is valid
	return files
}

// checkNothingAside checks that the nodes have set no file aside since the recording.
func (s *sidecars) checkNothingAside() {
	s.t.Helper()
	aside := s.filesAside()
	if s.want.End == "stopped" && !slices.Equal(aside, s.recordedAside) {
		s.t.Errorf("after an orderly stop, files were set aside: %q, want %q", aside, s.recordedAside)
	}
}

// request returns the body of a successful response. It sends the request again while a slot moves.
func (s *sidecars) request(method, path, body string) []byte {
	s.t.Helper()
	var got response
	wait.For(s.t, method+" "+path, func() bool {
		got = send(s.t, method, "http://"+s.proxy.address+path, []byte(body))
		return got.status != http.StatusServiceUnavailable && got.status != http.StatusBadGateway
	})
	if got.status != http.StatusOK {
		s.t.Fatalf("%s %s: %d %s", method, path, got.status, got.body)
	}
	return got.body
}

// compare checks the lines of every key, every alarm, and what was deployed.
func (s *sidecars) compare(when string) {
	s.t.Helper()
	for name, alarm := range s.want.Alarms {
		if at, _ := time.Parse(time.RFC3339, alarm.Shown["at"].(string)); (name == "waiting" || name == "repeating") && time.Until(at) < time.Hour {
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
		if got := string(s.request("GET", "/"+key+"/lines", "")); got != lines {
			s.t.Errorf("%s, key %s has %d bytes %.500q, want %d bytes %.500q", when, key, len(got), got, len(lines), lines)
		}
	}
	for key, mark := range s.want.Marks {
		same(s.t, when+", extended attribute of "+key, mark, string(s.request("GET", "/"+key+"/mark", "")))
	}
	if s.want.Noise != "" {
		sum := sha256.Sum256(s.request("GET", "/noise/lines", ""))
		same(s.t, when+", digest of noise", s.want.Noise, hex.EncodeToString(sum[:]))
	}
	if s.want.Deployed != nil {
		s.compareDeployed(when)
	}
	if s.want.Tenants != nil {
		s.compareTenants(when)
	}
	if s.want.Tokens != nil {
		s.compareTokens(when)
	}
	if s.want.Image != nil {
		s.compareImages(when)
	}
	s.compareLives(when)
}

// resumeAlarm checks that the service gets the paused alarm.
func (s *sidecars) resumeAlarm() {
	alarm := s.want.Alarms["paused"]
	s.stead("alarms", "resume", alarm.Key)
	wait.For(s.t, "the paused alarm", func() bool {
		return string(s.request("GET", "/"+alarm.Key+"/lines", "")) == s.want.Lines[alarm.Key]+"from the paused alarm\n"
	})
}
