package program

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// explainStart adds to the error of a start what Stead has done differently from a shell, or from Docker.
func (p *Program) explainStart(err error) error {
	hasOtherCause := errors.Is(err, context.Canceled) || p.Cause() != nil
	if !hasOtherCause && p.image == nil && p.launcher.host.config.SharesCode && p.HasEnded() {
		p.launcher.Recorder.WarnOnce("isolation", "the program can write only to {data} and TMPDIR, and read only the system's files and its own code, "+
			"without .env, .git, private files and data directories; if it has missed a file, name that in the nodes' flag --shared")
	}
	if hasOtherCause || p.image == nil || !p.image.user.ReplacesRoot {
		return err
	}
	return fmt.Errorf("%w; Stead has run the image as the user %d in place of root: if it needs root, deploy with --user 0", err, p.image.user.UID)
}

// MemoryAdvice returns how to tell the program's runtime of a limit in bytes, or "". These runtimes size their heaps by a cgroup, which
// keys do not have, or else by the machine's memory. The program must still run.
func (p *Program) MemoryAdvice(limit uint64) string {
	const text = "%s does not see this limit; unless you have limited its heap, give the key or the release --env %s%d%s"
	heap := max(1, limit/2>>20) // in MiB; the runtime needs the rest
	switch running := p.Executables(); {
	case slices.Contains(running, "java"):
		return fmt.Sprintf(text, "Java", "JAVA_TOOL_OPTIONS=-Xmx", heap, "m")
	case slices.Contains(running, "node"):
		return fmt.Sprintf(text, "Node.js", "NODE_OPTIONS=--max-old-space-size=", heap, "")
	default:
		return ""
	}
}

// ProcessAdvice returns what to do about zombies, if the program would be within a limit of processes without them. Otherwise it returns "".
func (p *Program) ProcessAdvice(processes, limit int) string {
	zombies := p.Zombies()
	if processes-zombies > limit {
		return ""
	}
	return fmt.Sprintf("%d of its processes were zombies, which process 1 must collect; put an init such as tini before the image's entrypoint", zombies)
}
