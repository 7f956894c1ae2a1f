package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// TestImageFlagMistakes: each command ends before it looks for a cluster or an image.
func TestImageFlagMistakes(t *testing.T) {
	t.Chdir(t.TempDir())
	f := func(line, want string) {
		t.Helper()
		var said strings.Builder
		if code := run(strings.Fields(line), &said, &said); code != exit.CodeUsage || !strings.Contains(said.String(), want) {
			t.Errorf("%s: exit code %d, want %q in:\n%s", line, code, want, &said)
		}
	}
	const deploy = "deploy notes --control 127.0.0.1:1 "
	f(deploy+"--image=", "--image is empty")
	f(deploy+"--image a.tar --dir dist", "not both")
	f(deploy+"--port 0", "--port 0 is not")
	f(deploy+"--volume /srv/data:/data", "only an absolute path")
	f(deploy+"--volume /data,/www", "once for each directory")
	f(deploy+"--volume /proc/1", "cannot be a volume")
	f(deploy+"--workdir app", "--workdir")
	f(deploy+"--user a:b:c", "USER:GROUP")
	f(deploy+"--stop-signal SIGINFO", "no signal of Linux")
	f("dev --port 80", "--port needs --image")
	f("dev --image a.tar --sandbox=false", "--image needs --sandbox")
	f("dev --image a.tar --sqlite {key}.db", "leave out --sqlite")
	f("dev --image a.tar serve", "must follow --")
	f("setup init --machines 127.0.0.9 --image -", "the section needs image")
	f("setup init --machines 127.0.0.9 --image a.tar --sandbox=false", "an image needs")
}

func TestSetupInitWithImage(t *testing.T) {
	t.Chdir(t.TempDir())
	var said strings.Builder
	if code := run(strings.Fields("setup init --machines 127.0.0.9 --image notes.tar --port 80 --volume= -- serve --all"), &said, &said); code != exit.CodeDone {
		t.Fatal(&said)
	}
	written, err := os.ReadFile(spec.FileName)
	if err != nil {
		t.Fatal(err)
	}
	const want = "[image]\nimage = \"notes.tar\"\nport = 80\nvolume = [\"\"]\ncommand = [\"serve\", \"--all\"]\n"
	s, err := spec.Parse(written)
	if err == nil {
		err = setup.CheckSpec(s)
	}
	if err != nil || !strings.Contains(string(written), want) || len(s.Command) > 0 || s.Kind() != "per-key+sandbox" {
		t.Errorf("%v:\n%s", err, written)
	}
}
