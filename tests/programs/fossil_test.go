//go:build e2e && linux

package programs

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

const fossilRepositories = 4 // fewer than clients, so that some push to the same one

// TestFossil serves a directory with a repository for each tenant. Fossil forks a process for each request, and uses a rollback
// journal. Its backoffice is disabled: that process stays after a request, and writes to the repository also after the key has moved.
func TestFossil(t *testing.T) {
	need(t, "install the package fossil", "fossil", "version")
	s := startSite(t, setup{
		control: []string{"--keys", "path:/{key}/"},
		sidecar: []string{"--sqlite", "{data}/{key}.fossil", "--", "fossil", "server", "--localhost", "--nojail", "--port", "{port}", "{data}"},
	})
	existing := t.TempDir()
	for number := range fossilRepositories {
		file := fmt.Sprintf("project%d.fossil", number)
		if _, err := fossil(existing, "init "+file, "user password ann secret -R "+file, "settings backoffice-disable on -R "+file); err != nil {
			t.Fatal(err)
		}
	}
	s.stead("import", "--sqlite", filepath.Join(existing, "{key}.fossil"))
	users := fossilUsers{url: "http://ann:secret@" + s.ProxyAddrs[0], dir: t.TempDir()}
	users.keyOf = func(client int, _ string) string { return fmt.Sprint("project", client%fossilRepositories) }
	for number := range fossilRepositories {
		// Fossil stores its URL at the first request for a repository, and fails if two requests do so at once.
		if _, err := users.read(fmt.Sprint("project", number)); err != nil {
			t.Fatal(err)
		}
	}
	(&trial{site: s, users: users}).run()
}

// fossilUsers make a new clone for each check-in. A clone that stays would push again what the server has lost.
type fossilUsers struct {
	url, dir string
	keyOf    func(client int, word string) string
}

func (u fossilUsers) write(client int, word string) ([]fact, error) {
	key := u.keyOf(client, word)
	_, err := u.inClone(key, "open clone.fossil --force --nosync", "settings autosync off", "add notes.txt",
		"commit --no-warnings --branch "+word+" -m "+word, "push "+u.url+"/"+key+" --once")
	return []fact{{key, word}}, err
}

func (u fossilUsers) read(key string) (string, error) {
	return u.inClone(key, "test-integrity -R clone.fossil", "branch list -R clone.fossil")
}

// inClone runs commands in a directory with a new clone and a file to check in.
func (u fossilUsers) inClone(key string, commands ...string) (string, error) {
	dir, err := os.MkdirTemp(u.dir, "")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	if err := os.WriteFile(filepath.Join(dir, "notes.txt"), []byte(dir+"\n"), 0o600); err != nil {
		return "", err
	}
	output, err := fossil(dir, append([]string{"clone --once " + u.url + "/" + key + " clone.fossil"}, commands...)...)
	if err != nil && strings.Contains(err.Error(), "server says: 500") {
		_, page := send(http.MethodGet, u.url+"/"+key+"/timeline", "") // fossil does not print the body of an error
		err = fmt.Errorf("%w; the timeline's error: %v", err, page)
	}
	return output, err
}

var (
	// fossilPushed is all that a push prints if it succeeds. Its exit code does not tell.
	fossilPushed = regexp.MustCompile(`^(Push to \S+\s+)?(Round-trips: \d+ +Artifacts sent: \d+ +received: \d+\s+)+Push done, .*\s*$`)
	fossilFault  = regexp.MustCompile(`server says: 50[234]|server did not reply|response truncated`)
)

// fossil runs commands in a directory until one fails, and returns the output of the last one.
func fossil(dir string, commands ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*cluster.Timeout)
	defer cancel()
	var output []byte
	for _, line := range commands {
		args := strings.Fields(line)
		command := exec.CommandContext(ctx, "fossil", args...)
		command.Dir, command.Env = dir, []string{"USER=ann", "FOSSIL_HOME=" + dir}
		var err error
		if output, err = command.CombinedOutput(); err == nil && (args[0] != "push" || fossilPushed.Match(output)) {
			continue
		}
		err = fmt.Errorf("fossil %s: %q", args[0], output)
		if ctx.Err() == nil && !fossilFault.Match(output) {
			err = refusal{err}
		}
		return "", err
	}
	return string(output), nil
}
