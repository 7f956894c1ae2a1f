package program

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// paths are those that a program sees.
type paths struct{ data, socket, temporary, release string }

func (l *launcher) pathsOf(p *Program) paths {
	if p.image != nil {
		return paths{data: p.image.data(), socket: socketPart}
	}
	if l.host.config.Sandbox {
		seen := paths{process.SandboxData, filepath.Join(process.SandboxRun, socketName), process.SandboxTemporary, ""}
		if l.Run.Files != "" {
			seen.release = process.SandboxRelease
		}
		return seen
	}
	return paths{l.Dir, filepath.Join(p.run, socketName), filepath.Join(p.run, temporaryName), l.Run.Files}
}

// isolation returns what a program may reach that has a directory and a port, which may be 0.
func (c Config) isolation(data string, port int) process.Isolation {
	_, local, _ := net.SplitHostPort(c.LocalPort)
	localPort, _ := strconv.Atoi(local)
	i := process.Isolation{
		Sandbox: c.Sandbox, Confine: c.Confine, ConfineFiles: c.ConfineFiles, HasOtherUser: c.HasOtherUser,
		Data: data, Shared: c.Shared, Hidden: append(slices.Clone(c.Hidden), c.DataDir),
		Listen: port, Connect: append(slices.Clone(c.AllowPorts), localPort), MorePorts: c.MorePorts,
	}
	if port != 0 {
		i.Connect = append(i.Connect, port)
	}
	return i
}

// isolate makes the directory of a program's run if it needs one, and returns what the program may reach.
func (l *launcher) isolate(ctx context.Context, p *Program) (i process.Isolation, err error) {
	i = l.host.config.isolation(l.Dir, p.port)
	if p.image != nil {
		i.Root, i.Run = p.image.root(), p.run
		return i, l.makeRoot(ctx, p)
	}
	if err := l.host.shareCode(&i, l.Recipe.Command, l.isCommand); err != nil {
		return i, err
	}
	i.Release, i.Own = l.Run.Files, l.Run.Release.Own
	if len(i.Own) > 0 {
		err := l.makeOwn()
		if err != nil && !l.isCommand {
			return i, err
		} else if err != nil {
			i.Own = nil // an operator's command may be meant to mend them
		}
	}
	switch {
	case !l.host.config.Sandbox:
		i.Run, err = p.run, errors.Join(safedir.Trusted.Mkdir(p.run, 0o700), safedir.Trusted.Mkdir(l.pathsOf(p).temporary, 0o700))
	case l.Recipe.Mentions(socketPart):
		i.Run, err = p.run, safedir.Trusted.Mkdir(p.run, 0o700)
	}
	return i, err
}
