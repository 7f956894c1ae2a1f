package perkey

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/process"
)

// paths are those that a program sees.
type paths struct{ data, socket, temporary, release string }

func (a *activation) pathsOf(p *program) paths {
	if p.image != nil {
		return paths{data: p.image.data(), socket: socketPart}
	}
	if a.config.Sandbox {
		seen := paths{process.SandboxData, filepath.Join(process.SandboxRun, socketName), process.SandboxTemporary, ""}
		if a.run.Files != "" {
			seen.release = process.SandboxRelease
		}
		return seen
	}
	return paths{a.path(), filepath.Join(p.run, socketName), filepath.Join(p.run, temporaryName), a.run.Files}
}

// isolation returns what a program may reach that has a directory and a port, which may be 0.
func (c Config) isolation(data string, port int) process.Isolation {
	_, local, _ := net.SplitHostPort(c.LocalPort)
	localPort, _ := strconv.Atoi(local)
	i := process.Isolation{
		Sandbox: c.Sandbox, Confine: c.Confine, Data: data, Shared: c.Shared, Hidden: append(slices.Clone(c.Hidden), c.DataDir),
		Listen: port, Connect: append(slices.Clone(c.AllowPorts), localPort), MorePorts: c.MorePorts,
	}
	if port != 0 {
		i.Connect = append(i.Connect, port)
	}
	return i
}

// isolate makes the directory of a program's run if it needs one, and returns what the program may reach.
func (a *activation) isolate(p *program) (i process.Isolation, err error) {
	i = a.config.isolation(a.path(), p.port)
	if p.image != nil {
		i.Root, i.Run = p.image.root(), p.run
		return i, cmp.Or(a.makeVolumes(p.image), safedir.Trusted.Mkdir(p.run, 0o700))
	}
	if i.Release, i.Own = a.run.Files, a.run.Release.Own; len(i.Own) > 0 {
		if err := a.makeOwn(); err != nil && a.serves {
			return i, err
		} else if err != nil {
			i.Own = nil // an operator's command may be meant to mend them
		}
	}
	switch {
	case !a.config.Sandbox:
		i.Run, err = p.run, errors.Join(safedir.Trusted.Mkdir(p.run, 0o700), safedir.Trusted.Mkdir(a.pathsOf(p).temporary, 0o700))
	case a.recipe.mentions(socketPart):
		i.Run, err = p.run, safedir.Trusted.Mkdir(p.run, 0o700)
	}
	return i, err
}

// checkIsolation returns an error if this machine cannot isolate programs as the settings say.
func (k *Keeper) checkIsolation() error {
	if err := process.CheckConfinement(); err != nil && k.config.Confine {
		return fmt.Errorf("cannot confine programs: %w; leave out --confine", err)
	}
	if first, _, err := process.PickedPorts(); k.config.MorePorts && (err != nil || first < portEnd) {
		return fmt.Errorf("--more-ports would open the ports of other keys, unless the sysctl net.ipv4.ip_local_port_range begins at %d or above", portEnd)
	}
	if !k.config.Sandbox {
		return nil
	}
	empty := k.newRun()
	defer k.discard(empty, nil)
	err := safedir.Trusted.Mkdir(empty, 0o700)
	if err == nil {
		err = k.family.CheckSandbox(k.config.isolation(empty, 0))
	}
	if err == nil && k.config.OwnNetwork {
		err = k.checkNetwork(empty)
	}
	if err != nil {
		return fmt.Errorf("cannot run programs in a sandbox: %w", err)
	}
	return nil
}

// checkLevel returns a problem if the cluster may have members or nodes that cannot read what a sandbox writes.
func (k *Keeper) checkLevel() error {
	if k.config.Sandbox && k.config.Node.Level() < api.ProgramsLevel {
		return api.NewProblem(api.CodeUnsupported, "--sandbox needs cluster level %d", api.ProgramsLevel).
			WithNext("when all members and nodes run this version: stead cluster set level=%d", api.ProgramsLevel)
	}
	return nil
}

// errNoSandbox is for a key whose files may name process.SandboxData. Here, that would be one directory for all keys.
var errNoSandbox = api.NewProblem(api.CodeStateUnusable, "the key has run in a sandbox, and this node has none").
	WithNext("start all sidecars with --sandbox; to do without one, export the key and import it")
