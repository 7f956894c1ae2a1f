package tenants

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
)

// Programs is the part with the releases. Which key runs which, only the nodes know. They get the part with the restrictions.
type Programs struct {
	api.ProgramList
	// LikeDocker is Release.LikeDocker of a program's first image, unless its deploy says otherwise. Only the founding sets it.
	LikeDocker bool `json:"like_docker,omitempty"`
}

// Programs returns the programs with the values of their variables. The caller must not change them.
func (v View) Programs() api.ProgramList { return v.parts.Programs.ProgramList }

func (p *Programs) check() error {
	for _, program := range p.Programs {
		last := 0
		for _, release := range program.Releases {
			if release.Number <= last || len(release.Command) == 0 {
				return fmt.Errorf("release %d of program %q is out of order, or has no command", release.Number, program.Name)
			}
			if !release.HasItsLayers() {
				return fmt.Errorf("release %d of program %q has other pieces than its layers", release.Number, program.Name)
			}
			last = release.Number
		}
	}
	return nil
}

// restore keeps the cluster's own releases, because the data that they have written stays.
func (p *Programs) restore(t *Txn, from View, _ bool) {
	if t.before.info.Cluster == from.info.Cluster && p.Revision > from.parts.Programs.Revision {
		from = t.before
	}
	p.rebuild(t, from)
}

func (p *Programs) rebuild(t *Txn, lost View) {
	p.LikeDocker = lost.parts.Programs.LikeDocker
	if revision := max(p.Revision, lost.parts.Programs.Revision); revision > 0 {
		p.Revision, p.Programs = revision+1, lost.parts.Programs.Programs
		t.editRestrictions()
	}
}

// redact keeps the variables: nodes know them anyway.
func (*Programs) redact() {}

// needsArchiving has nothing to add: each change raises the revision of Suspects.
func (*Programs) needsArchiving(View) bool { return false }

// begin is the first use of releases or settings. A node without api.MetaDeploy would ignore them, or stop at their records. So begin is
// refused while one is registered, and none can register afterwards.
func (p *Programs) begin(t *Txn) *api.Problem {
	if p.Revision > 0 {
		return nil
	}
	const next = "start all nodes with this version of stead sidecar --per-key --allow-deploy"
	nodes := t.state.ring.Nodes.List()
	if len(nodes) == 0 {
		return api.NewProblem(api.CodeUnsupported, "the cluster has no node").WithNext(next)
	}
	for _, node := range nodes {
		if node.Registration.Meta[api.MetaDeploy] == "" {
			return api.NewProblem(api.CodeUnsupported, "node %s takes no releases or settings of keys", node.Registration.ID).WithNext(next)
		}
	}
	p.Revision++
	t.editRestrictions()
	return AllowKeyRecords{}.apply(t)
}

func (p *Programs) checkRegistration(r api.Registration) *api.Problem {
	if p.Revision == 0 || r.Meta[api.MetaDeploy] != "" {
		return p.checkRunsImages(r)
	}
	return api.NewProblem(api.CodeServiceMismatch, "the cluster has releases or settings of keys, which need a node with --allow-deploy").
		WithNext("start the node with this version of stead sidecar --per-key --allow-deploy")
}

// put adds or replaces a release. One without a status is removed; its program stays, so that no number is used twice.
func (p *Programs) put(t *Txn, name string, release api.Release) {
	program, _ := p.Program(name)
	releases := slices.DeleteFunc(slices.Clone(program.Releases), func(r api.Release) bool { return r.Number == release.Number })
	if release.Status != "" {
		releases = append(releases, release)
	}
	if release.CanRun() {
		program.Newest = max(program.Newest, release.Number)
	}
	program.IsDefault = program.IsDefault && slices.ContainsFunc(releases, api.Release.CanRun)
	program.Releases = slices.SortedFunc(slices.Values(releases), func(a, b api.Release) int { return a.Number - b.Number })
	p.Programs = append(slices.DeleteFunc(slices.Clone(p.Programs), func(other api.Program) bool { return other.Name == name }), program)
	slices.SortFunc(p.Programs, func(a, b api.Program) int { return strings.Compare(a.Name, b.Name) })
	p.Revision++
	t.editRestrictions()
}

// setDefault says whether new keys get a program. They then get no other one.
func (p *Programs) setDefault(t *Txn, name string, isDefault bool) {
	p.Programs = slices.Clone(p.Programs)
	for i, program := range p.Programs {
		if isDefault || program.Name == name {
			p.Programs[i].IsDefault = isDefault && program.Name == name
		}
	}
	p.Revision++
	t.editRestrictions()
	t.changes.Add("release", "", api.ChangeDone).Words = "new keys get " + cmp.Or(p.Default(), "the sidecars' own command")
}

// recordRelease adds an entry to the history. Readers see it, so it has neither the command nor variables.
func recordRelease(t *Txn, verb, program string, number int) *history.Change {
	change := t.changes.Add("release", "", api.ChangeDone)
	change.Words = fmt.Sprintf("%s release %d of %s", verb, number, program)
	return change
}

// StageRelease adds a release that no key gets yet, in place of the program's staged one.
type StageRelease struct {
	api.NewRelease
}

func (c StageRelease) apply(t *Txn) *api.Problem {
	p := &t.state.parts.Programs
	if problem := cmp.Or(c.Validate(), p.begin(t), checkNoRollback(t, c.Program)); problem != nil {
		return problem
	}
	program, _ := p.Program(c.Program)
	release, problem := c.complete(program, t.info.Level)
	release.LikeDocker = release.Image != nil && c.isLikeDocker(program.Base(), p.LikeDocker)
	if problem = cmp.Or(checkNodesRunImage(t.state, c.Image), problem, checkNodesKnow(t.state, release)); problem != nil {
		return problem
	}
	release.Change, release.Created = recordRelease(t, "stage", c.Program, release.Number).ID, t.info.Time()
	p.put(t, c.Program, release)
	if encoded, _ := json.Marshal(p); len(encoded) > api.ProgramListMax {
		return api.NewProblem(api.CodeTooLarge, "the descriptions of all releases can have %d bytes together", api.ProgramListMax).
			WithNext("remove old ones: stead programs prune PROGRAM")
	}
	return nil
}

// complete returns the release, with what it keeps of an earlier one.
func (c StageRelease) complete(program api.Program, level int) (r api.Release, problem *api.Problem) {
	base := program.Base()
	r = api.Release{
		Number: program.Newest + 1, Status: api.ReleaseStaged, Share: c.Share, Command: base.Command, Health: *cmp.Or(c.Health, &base.Health), Pieces: base.Pieces,
		Message: c.Message, Own: append([]string(nil), *cmp.Or(c.Own, &base.Own)...),
	}
	if len(c.Command) > 0 {
		r.Command = c.Command
	}
	if len(c.Pieces) > 0 {
		r.Pieces = c.Pieces
	}
	if problem = c.completeImage(&r, base); problem != nil {
		return r, problem
	}
	filesFlag := "--dir"
	if r.Image != nil {
		filesFlag = "--image"
	}
	isBaseCurrent := base.IsForAll() && base.Number == program.Newest
	r.Env, problem = c.Apply(base.Env)
	words := strings.Join(slices.Concat(r.Command, r.Env), " ")
	if level >= clusterinfo.PipelineLevel {
		words = strings.ReplaceAll(words, "{{release}}", "")
	}
	switch {
	case len(r.Command) == 0 && base.Image != nil:
		problem = api.NewProblem(api.CodeInvalid, "a release with --dir does not keep the command of an image").WithNext("give it after --")
	case len(r.Command) == 0:
		problem = api.NewProblem(api.CodeInvalid, "%s is a new program, and needs a command", c.Program).WithNext("give it after --")
	case c.Share < 100 && program.Before(r.Number).Number == 0:
		problem = api.NewProblem(api.CodeInvalid, "the first release is for all keys").WithNext("leave out --canary")
	case r.Image != nil && strings.Contains(words, "{release}"):
		problem = api.NewProblem(api.CodeInvalid, "{release} stands for the files of --dir").WithNext("write the path that a file has in the image")
	case len(r.Pieces) == 0 && strings.Contains(words, "{release}"):
		problem = api.NewProblem(api.CodeInvalid, "{release} stands for files, and the release has none").WithNext("add --dir")
	case len(c.Pieces) == 0 && len(r.Pieces) > 0 && !isBaseCurrent:
		problem = api.NewProblem(api.CodeInvalid, "release %d is not for all keys, so it is not clear which files to keep", program.Newest).WithNext("add %s", filesFlag)
	case len(c.Pieces) == 0 && len(c.Command) == 0 && !isBaseCurrent:
		problem = api.NewProblem(api.CodeInvalid, "release %d is not for all keys, so it is not clear which command to keep", program.Newest).WithNext("give it after --")
	}
	return r, problem
}
