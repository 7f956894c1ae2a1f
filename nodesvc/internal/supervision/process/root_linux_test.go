package process

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/testkit/layers"
)

// imageOf returns the isolation of an image with some of the machine's programs, and further layers above them.
func imageOf(t *testing.T, programs []string, more ...string) Isolation {
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
	run := t.TempDir()
	t.Cleanup(func() { _ = safedir.RemoveAll(run) })
	root := &Root{Layers: append([]string{layers.OfPrograms(t, programs...)}, more...), UID: 1000, GID: 1001}
	return Isolation{Sandbox: true, Data: t.TempDir(), Run: run, Root: root}
}

func scriptInImage(script string) *exec.Cmd {
	return &exec.Cmd{Path: "sh", Args: []string{"sh", "-ec", script}, Env: []string{"PATH=/nothing:/bin"}}
}

func startAlone(t *testing.T, child *exec.Cmd, isolation Isolation) (*Process, error) {
	p, err := newFamily(t).Start(child, isolation)
	if err == nil {
		t.Cleanup(p.Kill)
	}
	return p, err
}

// wantOutput runs a command to its end.
func wantOutput(t *testing.T, child *exec.Cmd, isolation Isolation, want string) {
	t.Helper()
	var output bytes.Buffer
	child.Stdout, child.Stderr = &output, &output
	p, err := startAlone(t, child, isolation)
	if err != nil {
		t.Fatal(err, output.String())
	}
	<-p.Ended()
	p.members.Await(t.Context().Done())
	if got := strings.Join(strings.Fields(output.String()), " "); got != want || !errors.Is(p.Exit(), ErrEndedWell) {
		t.Errorf("%v:\n got %s\nwant %s", p.Exit(), got, want)
	}
}

func TestRootOfLayers(t *testing.T) {
	lower := layers.Of(t, "app/old=old", "app/changed=lower", "app/cache/stale=", "srv/notes/seed=", "etc/resolv.conf->/nowhere", "notes->/srv/notes")
	upper := layers.Of(t, "app/old"+layers.Deleted, "app/changed=upper", "app/cache"+layers.Opaque, "app/cache/fresh=")
	i := imageOf(t, []string{"sh", "ls", "cat"}, lower, upper)
	i.Root.Volumes, i.Root.Files = []string{"/notes", "/new/volume"}, map[string]string{"/etc/resolv.conf": "resolver\n"}
	for _, volume := range i.Root.Volumes {
		if err := os.MkdirAll(i.Data+volume, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	child := scriptInImage(`pwd; ls /app /app/cache; cat /app/changed /etc/resolv.conf; echo $LD_PRELOAD
		echo kept > /srv/notes/a; echo kept > /new/volume/b; echo lost > /app/changed; ls /srv/notes; test ! -e /data; test ! -e /release`)
	child.Dir, child.Env = "/made/here", append(child.Env, "LD_PRELOAD=first", "LD_PRELOAD=")
	wantOutput(t, child, i, "/made/here /app: cache changed /app/cache: fresh upperresolver a")
	for name, want := range map[string]string{
		i.Data + "/notes/a": "kept\n", i.Data + "/new/volume/b": "kept\n", UpperDir(i.Run) + "/app/changed": "lost\n", upper + "/app/changed": "upper",
	} {
		if got, err := os.ReadFile(name); string(got) != want {
			t.Errorf("%s has %q: %v", name, got, err)
		}
	}
}

func TestMostLayers(t *testing.T) {
	var more []string
	for number := range 126 {
		more = append(more, layers.Of(t, fmt.Sprint("top=", number)))
	}
	wantOutput(t, scriptInImage("cat /top"), imageOf(t, []string{"sh", "cat"}, more...), "125")
}

// TestOneUser: the usual ways to change an owner or a user succeed, and even user 0 has no capability.
func TestOneUser(t *testing.T) {
	for _, uid := range []int{1000, 0} {
		i := imageOf(t, []string{"sh", "id", "chown", "stat", "setpriv", "grep"}, layers.Of(t, "app/file="))
		i.Root.UID = uid
		script := `chown -R 33:33 /app; chown -h 34 /app/file; stat -c %u:%g /app/file; setpriv --reuid 33 --regid 33 --clear-groups id -u
			grep -c '^Cap.*0000000000000000$' /proc/self/status; echo /proc/self/fd/[3-8]`
		wantOutput(t, scriptInImage(script), i, fmt.Sprintf("%d:1001 %[1]d 5 /proc/self/fd/3", uid))
	}
}

// TestDevicesOfImage: /dev has the usual files. The program can add others up to a size, and these count as its memory.
func TestDevicesOfImage(t *testing.T) {
	child := scriptInImage(`echo /dev/*; head -c 1 /dev/urandom > /dev/null; : < /dev/ptmx; echo > /dev/shm/file
		head -c 100M /dev/zero > /dev/large 2> /dev/null || stat -c %s /dev/large > /dev/stdout; exec sleep 600`)
	lines := pipeOf(t, child)
	p, err := startAlone(t, child, imageOf(t, []string{"sh", "head", "stat", "sleep"}))
	if err != nil {
		t.Fatal(err)
	}
	wantLine(t, lines, "/dev/"+strings.Join(strings.Fields("core fd full null ptmx pts random shm stderr stdin stdout tty urandom zero"), " /dev/"))
	wantLine(t, lines, fmt.Sprint(64<<20))
	if used := p.Usage(1 << 30).Memory; used < 64<<20 {
		t.Errorf("the program uses %d bytes", used)
	}
}

// TestLinksOfImageStayInside: the reaper writes files and makes directories at paths that the image has turned into links.
func TestLinksOfImageStayInside(t *testing.T) {
	i := imageOf(t, []string{"sh", "cat"}, layers.Of(t, "etc->../../../data", "data/own=", "job->/data"))
	i.Root.Files = map[string]string{"/etc/hosts": "written"}
	child := scriptInImage("cat /data/hosts")
	child.Dir = "/job/here"
	wantOutput(t, child, i, "written")
	if entries, _ := os.ReadDir(i.Data); len(entries) > 0 {
		t.Errorf("the key's directory has %v", entries)
	}
}

func TestLinksToDirectoriesThatDoNotExist(t *testing.T) {
	i := imageOf(t, []string{"sh", "cat"}, layers.Of(t, "data->/var/lib/app", "app/job->../srv/new/../job/"))
	i.Root.Volumes = []string{"/data"}
	i.Data = layers.Of(t, "data/file=kept")
	child := scriptInImage("pwd -P; cat /var/lib/app/file")
	child.Dir = "/app/job/below"
	wantOutput(t, child, i, "/srv/job/below kept")
}

func TestRootThatCannotStart(t *testing.T) {
	f := func(path string, change func(*Root), want string) {
		t.Helper()
		i := imageOf(t, nil, layers.Of(t, "file=", "loop->new/../loop"))
		change(i.Root)
		i.Data = layers.Of(t, "file/", "loop/")
		_, err := startAlone(t, &exec.Cmd{Path: path, Args: []string{path}, Env: []string{"PATH=/bin"}}, i)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	f("sh", func(*Root) {}, "cannot start command sh: cannot find it in PATH=/bin")
	f("/file", func(*Root) {}, "exec /file: permission denied")
	f("/file", func(r *Root) { r.Volumes = []string{"/file"} }, "cannot make the directory /file: not a directory")
	f("/file", func(r *Root) { r.Volumes = []string{"/loop"} }, "cannot make the directory /loop: too many levels")
}

func TestCheckRoot(t *testing.T) {
	family := newFamily(t)
	for _, isFirst := range []bool{false, true} {
		if err := family.CheckRoot(imageOf(t, nil), isFirst); err != nil {
			t.Error(err)
		}
	}
}

// TestStopSignal: the first process gets the image's signal alone, and what it leaves gets SIGTERM.
func TestStopSignal(t *testing.T) {
	i := imageOf(t, []string{"sh", "sleep"})
	i.Root.StopSignal = unix.SIGUSR1
	child := scriptInImage(`trap 'echo first; exit' USR1
		sh -c 'trap "echo second; exit" TERM; trap "echo wrong" USR1; echo ready; while :; do sleep 1 & wait; done' & wait`)
	lines := pipeOf(t, child)
	p, err := startAlone(t, child, i)
	if err != nil {
		t.Fatal(err)
	}
	wantLine(t, lines, "ready")
	if !p.Terminate(t.Context(), time.Minute) {
		t.Error("it has not ended")
	}
	wantLine(t, lines, "first")
	wantLine(t, lines, "second")
}

// TestStopSignalThatNobodyPassesOn: an image has inherited the signal of Apache, and a shell wraps its server.
func TestStopSignalThatNobodyPassesOn(t *testing.T) {
	i := imageOf(t, []string{"sh", "sleep"})
	i.Root.StopSignal = unix.SIGWINCH
	child := scriptInImage(`sh -c 'trap "echo saved; exit" TERM; echo ready; while :; do sleep 1 & wait; done'; :`)
	lines := pipeOf(t, child)
	p, err := startAlone(t, child, i)
	if err != nil {
		t.Fatal(err)
	}
	wantLine(t, lines, "ready")
	if !p.Terminate(t.Context(), time.Minute) {
		t.Error("it has not ended")
	}
	wantLine(t, lines, "saved")
}

// pipeOf gives a command an empty input, and returns the lines of its output.
func pipeOf(t *testing.T, child *exec.Cmd) *bufio.Scanner {
	input, inputErr := os.Open(os.DevNull)
	reader, writer, err := os.Pipe()
	if err := errors.Join(inputErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _, _ = input.Close(), reader.Close(), writer.Close() })
	_ = reader.SetReadDeadline(time.Now().Add(time.Minute))
	child.Stdin, child.Stdout, child.Stderr = input, writer, writer
	return bufio.NewScanner(reader)
}

func wantLine(t *testing.T, lines *bufio.Scanner, want string) {
	t.Helper()
	if lines.Scan(); lines.Text() != want {
		t.Fatalf("got %q, want %q: %v", lines.Text(), want, lines.Err())
	}
}

func wantExit(t *testing.T, err error, want syscall.WaitStatus) {
	t.Helper()
	if got, _ := errors.AsType[ExitError](err); got != ExitError(want) {
		t.Errorf("got %v, want %v", err, ExitError(want))
	}
}
