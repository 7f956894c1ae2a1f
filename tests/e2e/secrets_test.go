//go:build e2e && linux

package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const (
	makeSecrets = `AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=a-secret-of-some-length stead setup init --machines root@127.0.0.1 --archive s3://bucket/prod --per-key -- true
		stead pki init && stead pki issue --dir pki node n1 && stead archive keygen other.key`
	versionedCommand = " -- /usr/bin/python3 -S {release}/versioned.py {port}"
)

// project is the directory of a user who deploys.
type project struct {
	*releaseCluster
	dir string
}

// newProject has a build of stead make its secrets beside the program.
func newProject(c *releaseCluster, binary string) project {
	p := project{c, c.t.TempDir()}
	if err := os.CopyFS(p.dir, os.DirFS("testdata/versioned")); err != nil {
		c.t.Fatal(err)
	}
	p.shell(binary, 0, makeSecrets)
	return p
}

// shell runs a script in the directory, and expects an exit code and texts in its output.
func (p project) shell(binary string, code int, script string, texts ...string) {
	p.t.Helper()
	command := exec.CommandContext(p.t.Context(), "sh", "-ec", `stead() { "$0" "$@"; }; `+script, binary)
	command.Dir, command.Env = p.dir, append(os.Environ(), p.Environment()...)
	output, _ := command.CombinedOutput()
	isExpected := command.ProcessState.ExitCode() == code
	for _, text := range texts {
		isExpected = isExpected && strings.Contains(string(output), text)
	}
	if !isExpected {
		p.t.Fatalf("%s: %v, want exit code %d and %q:\n%s", script, command.ProcessState, code, texts, output)
	}
}

// TestSecretsStayOutOfReleases: each kind of file with a secret, under another name, stops a deploy and a key's creation.
func TestSecretsStayOutOfReleases(t *testing.T) {
	t.Parallel()
	a, template, stead := newTestArchive(t), t.TempDir(), cluster.Binary(t)
	c := startReleases(t, cluster.Options{NodeArgs: append(a.nodeArgs(), "--template", template)}, 1)
	a.enable(t, c.Cluster)
	p := newProject(c, stead)
	p.shell(stead, 1, "stead deploy notes --dir ."+versionedCommand, `"other.key" contains an archive's key`)
	elsewhere := project{c, t.TempDir()}
	p.shell(stead, 0, "mv other.key pki "+elsewhere.dir+" && stead deploy notes --dir . --env SECRET={secret}"+versionedCommand, `left out "stead-secrets"`, "release 1")
	c.run("keys create ann --program notes")
	secret := c.want("ann/", "1|")
	if files := c.run("keys exec ann -- find {release}"); !strings.Contains(files, "versioned.py") || strings.Contains(files, "stead-secrets") {
		t.Errorf("the release has %s", files)
	}

	elsewhere.shell(stead, 0, "stead snapshot save snapshot && stead backup --out backup && echo SECRET="+secret+" >config")
	wait.NoError(t, func() error {
		_, err := steadTry(t, c.Cluster, "archive", "export", "ann", "--archive-key-file", a.keyFile, "--out", elsewhere.dir, "--replace")
		state, readErr := os.ReadFile(elsewhere.dir + "/ann.state")
		if !strings.Contains(string(state), secret) {
			return errors.Join(err, readErr, errors.New("the export lacks the secret"))
		}
		return nil
	})
	made := p.dir + "/stead-secrets/"
	for _, file := range []string{
		made + "ca-key.pem", made + "operator-admin-key.pem", made + "archive.key", made + "seal.key", made + "archive.credentials",
		"pki/ca-key.pem", "pki/node-n1-key.pem", "other.key", "snapshot", "backup", "ann.state", "config",
		c.Dir("n1") + "/store.json", c.Dir("n1") + "/ring", c.Dir("p1"), c.Dir("c1"),
	} {
		copied := filepath.Join(template, "innocent")
		elsewhere.shell(stead, 1, "cp -r "+file+" "+copied+" && stead deploy notes --dir "+template, `"innocent`, "every tenant")
		elsewhere.shell(stead, 1, "stead keys create bob --force", `"innocent`, "every tenant")
		elsewhere.shell(stead, 0, "rm -r "+copied)
	}
	p.shell(stead, 1, `stead deploy notes --env "KEY=$(cat stead-secrets/archive.key)"`, "the variable KEY contains an archive's key")
	p.shell(stead, 1, `stead deploy notes -- env "$(cat stead-secrets/seal.key)"`, "the command contains a seal key")
	if release := c.newest().Release; release.Number != 1 {
		t.Errorf("a refused deploy has made %+v", release)
	}

	p.shell(stead, 0, "cp stead-secrets/seal.key "+template)
	c.sidecars[0].Stop()
	c.sidecars[0].Start()
	c.Settle()
	c.want("ann/", "1|") // the template costs only new keys
	c.refuses("keys create bob", "seal.key")
	p.shell(stead, 0, "rm "+template+"/seal.key && cp stead-secrets/ca.pem stead-secrets/operator-admin.pem "+template+" && stead keys create bob")
}

// TestEarlierSecretsStayOutOfReleases: the secrets of an earlier release have no checksum, and its command sends them to the nodes.
func TestEarlierSecretsStayOutOfReleases(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	earlier, stead := cluster.BinaryOf(t, cluster.FirstSetupRelease), cluster.Binary(t)
	p := newProject(startReleases(t, cluster.Options{}, 1), earlier)
	p.shell(earlier, 1, "stead deploy notes --dir ."+versionedCommand, "no key has got the release", "every tenant")
	p.shell(earlier, 0, "stead pki issue --dir stead-secrets operator ann")
	for _, files := range []string{
		"stead-secrets/operator-ann-key.pem", "stead-secrets/ca-key.pem", "stead-secrets/operator-admin-key.pem", "stead-secrets/archive.key", "stead-secrets/seal.key",
		"stead-secrets/archive.credentials", "pki/ca-key.pem pki/ca.pem", "pki/node-n1-key.pem pki/node-n1.pem",
	} {
		p.shell(stead, 1, "mkdir -p dist && cat "+files+" >dist/innocent && stead deploy notes --dir dist"+versionedCommand, `"innocent" contains`)
	}
	p.shell(stead, 1, "cp stead-secrets/seal.key dist/innocent && mkdir dist/ops && mv stead-secrets dist/ops && stead deploy notes --dir dist"+
		versionedCommand, `"innocent" contains`)
}
