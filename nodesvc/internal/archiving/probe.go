package archiving

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archiveprobe"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/random"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

const (
	// probeDir has the objects of probes, beside the archives.
	probeDir = "stead-probe"
	// probeBodyMax is the limit for a member's request, in bytes.
	probeBodyMax = 16 << 10
	// surveyedMax is how many other directories a survey names.
	surveyedMax = 5
	// droppedAtOnce is how many objects one request deletes.
	droppedAtOnce = 20_000
)

var probeObjectForm = regexp.MustCompile(`^[0-9a-f]{32}$`)

// probeRoutes try buckets, check the archive and delete former ones, for the members.
func (a *Agent) probeRoutes() []endpoint.KeyRoute {
	return []endpoint.KeyRoute{
		{Method: http.MethodPost, Name: archiveprobe.ProbeName, Serve: a.serveProbe},
		{Method: http.MethodPost, Name: archiveprobe.CheckName, Serve: a.serveCheck},
		{Method: http.MethodPost, Name: archiveprobe.DropName, Serve: a.serveDrop},
	}
}

func (a *Agent) serveProbe(w http.ResponseWriter, r *http.Request) (err error) {
	var asked archiveprobe.Request
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, probeBodyMax)).Decode(&asked) != nil || !probeObjectForm.MatchString(asked.Object) {
		return api.NewProblem(api.CodeInvalid, "the body is not a probe")
	}
	b, release, problem := a.Buckets.open(asked.Location)
	if problem != nil {
		return problem
	}
	defer release()
	key := a.Buckets.key.Load()
	object, response := probeObject{b, asked.Object}, archiveprobe.Response{KeyID: key.ID(), KeyIDs: key.IDs()}
	switch asked.Step {
	case archiveprobe.StepKey:
	case archiveprobe.StepWrite:
		_, err = object.write(r.Context())
	case archiveprobe.StepRead:
		if err = object.read(r.Context()); errors.Is(err, fs.ErrNotExist) {
			return api.NewProblem(api.CodeInvalid, "it does not see what another node has written to %s", asked.Location.URL).
				WithNext("use a bucket, or a directory that all nodes share under this path")
		}
	case archiveprobe.StepDelete:
		err = object.delete(r.Context())
	case archiveprobe.StepSurvey:
		err = a.surveyBucket(r.Context(), b, &response)
	default:
		return api.NewProblem(api.CodeInvalid, "%q is not a step of a probe", api.Truncate(string(asked.Step)))
	}
	if err != nil {
		return bucketProblem(asked.Location, err)
	}
	endpoint.WriteJSON(w, response)
	return nil
}

// bucketProblem adds to the error of a bucket what to do about it.
func bucketProblem(location api.ArchiveLocation, err error) *api.Problem {
	problem := api.NewProblem(api.CodeInvalid, "%v", err)
	switch isDir := strings.HasPrefix(location.URL, "file:"); {
	case isDir:
		return problem.WithNext("the directory must exist on all nodes, and their users must be allowed to read and write it")
	case errors.Is(err, fs.ErrPermission):
		return problem.WithNext("give the nodes credentials that may put, get, list and delete objects there: see --archive-credentials-file")
	default:
		return problem.WithNext("check the URL, --endpoint and --region, that the bucket exists, and that the node reaches it")
	}
}

// probeObject is the object of one node in a probe.
type probeObject struct {
	bucket bucket.Bucket
	token  string
}

func (o probeObject) name() string { return probeDir + "/" + o.token }
func (o probeObject) content() []byte {
	return []byte("a probe of Stead, which may be deleted: " + o.token + "\n")
}

// write writes, lists and reads the object. It returns the time by the bucket's clock.
func (o probeObject) write(ctx context.Context) (now time.Time, err error) {
	if err := o.bucket.Put(ctx, o.name(), o.content()); err != nil {
		return now, err
	}
	objects, err := o.bucket.List(ctx, probeDir+"/")
	if err != nil {
		return now, err
	}
	i := slices.IndexFunc(objects, func(listed bucket.Object) bool { return listed.Name == o.name() })
	if i < 0 {
		return now, fmt.Errorf("the bucket does not list %s, which was just written", o.name())
	}
	return objects[i].Modified, o.read(ctx)
}

func (o probeObject) read(ctx context.Context) error {
	const offset, length = 2, 50
	whole, err := o.bucket.Get(ctx, o.name())
	if err != nil {
		return err
	}
	part, err := o.bucket.GetRange(ctx, o.name(), offset, length)
	if err == nil && (!bytes.Equal(whole, o.content()) || !bytes.Equal(part, o.content()[offset:offset+length])) {
		return fmt.Errorf("the bucket returns other bytes for %s than were written", o.name())
	}
	return err
}

func (o probeObject) delete(ctx context.Context) error {
	if err := o.bucket.Delete(ctx, o.name()); err != nil {
		return err
	}
	_, err := o.bucket.Get(ctx, o.name())
	if err == nil {
		return fmt.Errorf("the bucket still has %s, which was just deleted", o.name())
	} else if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (a *Agent) surveyBucket(ctx context.Context, b bucket.Bucket, response *archiveprobe.Response) error {
	if _, err := touch(ctx, b); err != nil {
		return err
	}
	response.Remains, response.Lifecycle = bucket.Remains(ctx, b), bucket.Lifecycle(ctx, b, "")
	if isVersioned := response.Remains == api.ArchiveKeepsVersions; isVersioned || response.Remains == "" {
		response.Versioned = &isVersioned
	}
	all, err := archive.List(ctx, b, *a.Buckets.key.Load())
	if err != nil {
		return err
	}
	for _, one := range all {
		found := archiveprobe.Found{ID: one.ID, Text: one.String()}
		if c := one.Catalog; c != nil {
			found.Catalog, found.Cluster, found.Settings = c.Number, c.Cluster.ID, c.Settings
		}
		response.Archives = append(response.Archives, found)
	}
	dirs, err := b.Dirs(ctx)
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return dir == probeDir || archive.IsID(dir) })
	response.Others = dirs[:min(len(dirs), surveyedMax)]
	return err
}

// touch writes an object and deletes it, so that the bucket says what its rules do to new objects. It returns the bucket's time.
func touch(ctx context.Context, b bucket.Bucket) (now time.Time, err error) {
	object := probeObject{b, random.Hex(16)}
	now, err = object.write(ctx)
	return now, errors.Join(err, b.Delete(ctx, object.name()))
}

func (a *Agent) serveCheck(w http.ResponseWriter, r *http.Request) (err error) {
	var asked archiveprobe.Check
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, probeBodyMax)).Decode(&asked) != nil {
		return api.NewProblem(api.CodeInvalid, "the body does not name an archive")
	}
	ordered, problem := a.require()
	if problem != nil {
		return problem
	} else if ordered.ID != asked.ID {
		return api.NewProblem(api.CodeConflict, "the node does not know archive %s yet", api.Truncate(asked.ID))
	}
	var checked archiveprobe.Checked
	if _, err = touch(r.Context(), ordered.bucket); err == nil {
		checked.Lacks, err = ordered.archive.Lacks(r.Context(), asked.Catalog)
	}
	if err != nil {
		return bucketProblem(ordered.ArchiveLocation, err)
	}
	checked.Lifecycle = bucket.Lifecycle(r.Context(), ordered.bucket, asked.ID+"/")
	endpoint.WriteJSON(w, checked)
	return nil
}

func (a *Agent) serveDrop(w http.ResponseWriter, r *http.Request) error {
	var asked archiveprobe.Drop
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, probeBodyMax)).Decode(&asked) != nil || !archive.IsID(asked.ID) {
		return api.NewProblem(api.CodeInvalid, "the body does not name an archive")
	}
	if current := a.current.Load(); current != nil && current.ID == asked.ID {
		return api.NewProblem(api.CodeConflict, "a node still writes to archive %s", asked.ID).WithNext("repeat the command in a second")
	}
	b, release, problem := a.Buckets.open(asked.Location)
	if problem != nil {
		return problem
	}
	defer release()
	dropped, err := dropSome(r.Context(), b, asked)
	if err != nil && api.CodeOf(err) == "" {
		problem := bucketProblem(asked.Location, err)
		return problem.WithNext("%s; if you have deleted the archive in another way, add --forget", problem.Next)
	} else if err == nil {
		endpoint.WriteJSON(w, dropped)
	}
	return err
}

// dropSome deletes in the order of the names, and so the catalogs first: no reader takes the rest for an archive.
func dropSome(ctx context.Context, b bucket.Bucket, asked archiveprobe.Drop) (dropped archiveprobe.Dropped, err error) {
	objects, err := b.List(ctx, asked.ID+"/")
	if err != nil {
		return dropped, err
	}
	now, err := touch(ctx, b)
	if err != nil {
		return dropped, err
	}
	var names []string
	for _, object := range objects {
		switch age := now.Sub(object.Modified); {
		case !archive.IsOwnName(strings.TrimPrefix(object.Name, asked.ID+"/")):
			dropped.Foreign++
		case asked.Quiet > 0 && age < time.Duration(asked.Quiet):
			return dropped, api.NewProblem(api.CodeConflict, "archive %s may still be in use: %s was written %s ago",
				asked.ID, object.Name, age.Round(time.Second)).WithNext("stop the cluster that writes to it, wait %s, and repeat the command", asked.Quiet)
		case len(names) == droppedAtOnce:
			dropped.Left++
		default:
			names, dropped.Objects, dropped.Bytes = append(names, object.Name), dropped.Objects+1, dropped.Bytes+object.Size
		}
	}
	if err := b.Delete(ctx, names...); err != nil || dropped.Left > 0 {
		return dropped, err
	}
	dropped.Remains = bucket.Remains(ctx, b)
	left, err := b.List(ctx, asked.ID+"/")
	if err == nil && len(left) > dropped.Foreign {
		err = api.NewProblem(api.CodeConflict, "after the deletion, the bucket still lists %d objects of archive %s", len(left)-dropped.Foreign, asked.ID).
			WithNext("stop the cluster that writes to it, and repeat the command")
	}
	return dropped, err
}
