package releases

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeapi"
)

const (
	// requestMax limits a body in JSON, in bytes.
	requestMax = 1 << 20
	// prepareWait is how long a request waits for files, before the response says to ask again.
	prepareWait = 20 * time.Second
)

// AddRoutes adds the paths of package releasecall.
func (h *Host) AddRoutes(mux *http.ServeMux) {
	mux.Handle("GET "+releasecall.PiecePath, h.node.API.PeerHandler(h.atRevision(h.pieces.serveGet)))
	mux.Handle("PUT "+releasecall.PiecePath, h.node.API.KeyHandler(h.atRevision(h.pieces.serveChange)))
	mux.Handle("DELETE "+releasecall.PiecePath, h.node.API.KeyHandler(h.atRevision(h.pieces.serveChange)))
	mux.Handle("POST "+releasecall.PreparePath, h.node.API.KeyHandler(h.atRevision(h.servePrepare)))
	mux.Handle("POST "+releasecall.CensusPath, h.node.API.KeyHandler(h.atRevision(h.serveCensus)))
	// A recovered cluster has revision 0 if its snapshot is older than the first deploy.
	mux.Handle("POST "+releasecall.MissingPath, h.node.API.KeyHandler(h.fromRevision(0, h.serveMissing)))
}

// atRevision calls serve when the node has the list of programs that a request names. It has a ring then.
func (h *Host) atRevision(serve nodeapi.KeyFunc) nodeapi.KeyFunc { return h.fromRevision(1, serve) }

// fromRevision calls serve when the node has the list that a request names, and at least the one with revisionMin.
func (h *Host) fromRevision(revisionMin uint64, serve nodeapi.KeyFunc) nodeapi.KeyFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		revision, err := strconv.ParseUint(r.URL.Query().Get("revision"), 10, 64)
		if !h.IsAllowed {
			return errNotAllowed
		} else if err != nil {
			return api.NewProblem(api.CodeInvalid, "it must be a number").InField("revision")
		} else if err := h.awaitRevision(r.Context(), max(revision, revisionMin)); err != nil {
			return err
		}
		return serve(w, r)
	}
}

func readJSON(w http.ResponseWriter, r *http.Request, request any) error {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, requestMax)).Decode(request); err != nil {
		return api.NewProblem(api.CodeInvalid, "the body is not a request in JSON: %v", err)
	}
	return nil
}

func (h *Host) servePrepare(w http.ResponseWriter, r *http.Request) error {
	var asked releasecall.Prepare
	if err := readJSON(w, r, &asked); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), prepareWait)
	defer cancel()
	program, _ := h.node.Restrictions.Programs().Program(asked.Program)
	release := program.Release(asked.Release)
	placed, layers, err := h.files.getAll(ctx, release)
	if secret := h.files.secretIn(release); err == nil && secret != nil { // a deploy without --dir, or by an earlier version of stead
		err = fmt.Errorf("%w, and deploy that with --dir", secret)
	}
	if err == nil && release.Image != nil {
		if problem := h.CheckImage(release, pathsOf(layers)); problem != nil {
			return problem
		} else if problem := checkEntrypoint(release, pathsOf(layers)); problem != nil {
			return problem
		} else if problem := checkInnerVolumes(release, asked.InnerVolumes, pathsOf(layers)); problem != nil {
			return problem
		}
	} else if err == nil && release.Number > 0 {
		dir := placed.path()
		for _, own := range release.Own {
			if problem := h.checkOwn(dir, own); problem != nil {
				return problem
			}
		}
		if name := Executable(strings.ReplaceAll(release.Command[0], FilesPart, dir), release.Env, dir, dir); !strings.Contains(name, "{") {
			_, err = exec.LookPath(name)
		}
	}
	if err != nil && ctx.Err() == nil {
		problem := api.NewProblem(api.CodeInvalid, "cannot use the release: %v", err)
		if errors.Is(err, exec.ErrNotFound) {
			return problem.WithNext("install it on all machines; if it is among the release's files, write ./%s", api.Truncate(release.Command[0]))
		}
		return problem
	}
	prepared := releasecall.Prepared{IsDone: err == nil}
	warnings := h.warningsOf(release, placed != nil)
	if len(layers) > 0 {
		warnings = append(warnings, warningsOfVolumes(release, program.Base(), pathsOf(layers))...)
	}
	prepared.Warning = strings.Join(warnings, "; ")
	if prepared.Warning != "" {
		h.Logger.Warn(prepared.Warning, "program", asked.Program, "release", asked.Release)
	}
	endpoint.WriteJSON(w, prepared)
	return nil
}

// warningsOf also covers variables that a release has from an earlier one, whose values only nodes know.
func (h *Host) warningsOf(release api.Release, hasFiles bool) (warnings []string) {
	for _, override := range releasecall.Overrides(release.Env) {
		if release.Image != nil && !override.IsSteads() {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("%s; to remove it, deploy with --unset %s", override.Warning, override.Name))
	}
	if h.IsWritable && hasFiles {
		warnings = append(warnings, "programs run as root without --sandbox or --confine, so each can change the files that all keys share")
	}
	return warnings
}

// checkOwn refuses a directory of a release's files that cannot be a key's own.
func (h *Host) checkOwn(files, own string) error {
	if !h.HasSandbox {
		return api.NewProblem(api.CodeInvalid, "only in a sandbox can %q be the key's own", own).WithNext("start the sidecars with --sandbox")
	}
	dir, err := safedir.Open(files)
	if err == nil {
		defer dir.Close()
		_, err = dir.List(own)
	}
	if err != nil {
		return api.NewProblem(api.CodeInvalid, "the release has no directory %q", own).WithNext("add it to --dir; it may be empty")
	}
	return nil
}

// Executable returns the path of a command's first word. A relative path is in the release's files, which are at dir and which the program
// sees at seen. A mere name is looked up in the last PATH among some variables, and is otherwise left to the sidecar's own PATH.
func Executable(name string, variables []string, dir, seen string) string {
	if strings.Contains(name, "/") {
		return inRelease(name, seen)
	}
	var path string
	for _, variable := range variables {
		if value, isPath := strings.CutPrefix(variable, "PATH="); isPath {
			path = value
		}
	}
	for _, entry := range filepath.SplitList(path) {
		at := func(dir string) string {
			return inRelease(filepath.Join(strings.ReplaceAll(entry, FilesPart, dir), name), dir)
		}
		if _, err := exec.LookPath(at(dir)); err == nil && filepath.IsAbs(at(dir)) {
			return at(seen)
		}
	}
	return name
}

func inRelease(path, dir string) string {
	if dir != "" && !filepath.IsAbs(path) {
		return filepath.Join(dir, path)
	}
	return path
}
