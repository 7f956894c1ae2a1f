package keyops

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/internal/lifecheck"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// CopiesMax is how many keys are copied to a node at a time. Others wait.
const CopiesMax = 4

// Copy has the target's node copy a key, see nodesvc.Node.CopyKey.
func (o *Operations) Copy(ctx context.Context, from, to []byte, replace bool) error {
	nodes, err := o.nodes()
	if err != nil {
		return err
	}
	asked := api.KeyCopy{From: api.EncodeKey(from), To: api.EncodeKey(to), Replace: replace}
	_, err = keychange.CopyKey(ctx, nodes, keychange.Copy{KeyCopy: asked}, false, nil)
	return err
}

// keyCopier copies to keys whose slots this node serves. It gets the whole image first: only the installation holds the slot, and makes
// the target's requests wait.
type keyCopier struct {
	*Operations
	places chan struct{} // has a token for each copy in progress
}

func (c keyCopier) serve(w http.ResponseWriter, r *http.Request) (err error) {
	attempt := &keyCopy{Operations: c.Operations}
	if attempt.opened, attempt.service, err = c.ReadRequest(w, r, &attempt.asked); err != nil {
		return err
	}
	var problem *api.Problem
	if attempt.from, attempt.to, problem = attempt.asked.Keys(); problem != nil {
		return problem
	}
	attempt.slot = c.Node.View().Slot(attempt.to)
	if err := c.Node.Read(r.Context(), attempt.to, attempt.checkFree); err != nil {
		return err
	}
	Respond(w, func(report *Report) (any, error) {
		release, err := report.AwaitPlace(r.Context(), c.places, "waiting for other copies")
		if err != nil {
			return nil, err
		}
		defer release()
		attempt.report = report
		return attempt.run(r.Context())
	})
	return nil
}

// keyCopy is one attempt to copy a key.
type keyCopy struct {
	*Operations
	opened   *Slots
	service  Service
	asked    keychange.Copy
	from, to []byte
	slot     api.Slot // of to
	report   *Report

	image  *Spool
	digest string // of the image
	bytes  int64  // KeyState.Bytes of the source
}

// checkFree refuses a target that exists and must not be replaced. After an unknown outcome, decide does that.
func (c *keyCopy) checkFree() error {
	if c.asked.Replace || c.asked.Earlier != nil {
		return nil
	}
	_, err := c.service.Key(c.slot, c.to)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	default:
		return TargetExists("to")
	}
}

// TargetExists is the problem of a change that must not replace the key in a field of its request.
func TargetExists(field string) *api.Problem {
	return api.NewProblem(api.CodePrecondition, "the target exists").InField(field).WithNext("to overwrite it, add --replace")
}

func (c *keyCopy) run(ctx context.Context) (copied api.KeyCopied, err error) {
	nodes, err := c.nodes()
	if err != nil {
		return copied, err
	}
	c.image = &Spool{Dir: c.Dir}
	defer c.image.Discard()
	c.report.Begin("waiting for the source", 0)
	if err := nodes.Retry(ctx, nodes.View().Slot(c.from), func(node ring.Node) error { return c.pull(ctx, nodes, node) }); err != nil {
		return copied, errors.Join(keychange.ProblemOf(err), ErrFinal)
	}
	if err := c.checkSource(); err != nil {
		return copied, err
	}
	if !c.asked.Force {
		if err := c.CheckImage(c.image, c.to, c.report); err != nil {
			return copied, err
		}
	}
	c.report.send(keychange.Event{Image: c.digest})
	c.report.Begin("writing", c.image.Size())
	life, err := c.LifeOf(c.service, c.slot, c.to)
	if err == nil {
		err = c.Around(ctx, c.to, false, c.change)
	}
	if err == nil && life == "" {
		c.Created(ctx, c.to)
	}
	return api.KeyCopied{From: c.asked.From, To: c.asked.To, Bytes: c.bytes}, err
}

// checkSource refuses the image of a key that has got the source's name since the leader asked.
func (c *keyCopy) checkSource() error {
	if c.asked.Life == "" {
		return nil
	}
	life, err := c.LifeIn(c.image.Reader(), c.from)
	if problem := lifecheck.Refuse(c.asked.Life, life); err == nil && problem != nil {
		return problem
	}
	return err
}

// pull gets the image from the source's node.
func (c *keyCopy) pull(ctx context.Context, nodes *slotclient.Client, node ring.Node) error {
	target := slotclient.KeyTarget(api.NodeKeysPath+keychange.ImageName, c.from)
	response, err := nodes.Open(ctx, node, slotclient.Request{Method: http.MethodGet, Target: target})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	c.bytes, _ = strconv.ParseInt(response.Header.Get(headerKeyBytes), 10, 64)
	if limit := c.Restrictions.RuleOf(c.to).Bytes; limit > 0 && c.bytes > limit {
		return api.NewProblem(api.CodeKeyFull, "the source has %d bytes, and the target's limit is %d", c.bytes, limit).
			WithNext("raise the limit: stead keys limit KEY --bytes SIZE")
	}
	free, _ := strconv.ParseInt(response.Header.Get(headerFreeBytes), 10, 64)
	c.report.Begin("reading", c.bytes+free)
	c.image.Discard()
	digest := sha256.New()
	if _, err := io.CopyBuffer(io.MultiWriter(c.image, digest, c.report), response.Body, make([]byte, ImageBufferSize)); api.CodeOf(err) != "" {
		return err // of the spool
	} else if err != nil {
		return slotclient.CopyError("the image from node "+string(node.ID), err)
	}
	if c.digest = hex.EncodeToString(digest.Sum(nil)); c.digest != response.Trailer.Get(trailerImageDigest) {
		return fmt.Errorf("%w: the image from node %s does not have its digest", slotclient.ErrAgain, node.ID)
	}
	return nil
}

// change installs the image, unless the target forbids that. Then no record proves that the target's state was current, but a read does.
func (c *keyCopy) change(held, ctx context.Context, mayApply func()) error {
	var (
		isNeeded bool
		refusal  error
	)
	err := c.Install(ctx, c.to, func(yield func([]byte, error) bool) {
		if isNeeded, refusal = c.decide(held); isNeeded {
			image := io.TeeReader(c.image.Reader(), io.MultiWriter(UntilDone{held}, c.report))
			c.InstallCopy(c.service, c.slot, c.from, c.to, bufio.NewReaderSize(image, ImageBufferSize))(yield)
		}
	}, func() {
		if isNeeded {
			mayApply()
		}
	})
	if err == nil && !isNeeded {
		err = c.Node.Read(ctx, c.to, func() error { return refusal })
	}
	if err != nil || !c.asked.Replace {
		return err
	}
	return c.opened.ResetMarks(ctx, c.slot, c.to)
}

// decide reports whether to install the image. It runs with the target locked.
func (c *keyCopy) decide(held context.Context) (isNeeded bool, err error) {
	if c.asked.Earlier == nil {
		err := c.checkFree()
		return err == nil, err
	}
	target, err := DigestOf(held, func() (replication.View, error) { return c.service.ViewKey(c.slot, c.to) })
	if err == nil && target != c.asked.Earlier.Before && c.Settings != nil { // a copy has settings of its own
		target, err = DigestOf(held, c.viewAsSource)
	}
	if err != nil {
		return false, err
	}
	isNeeded, problem := c.asked.Earlier.Decide(target, c.digest)
	if problem != nil {
		return false, errors.Join(problem, ErrFinal)
	}
	return isNeeded, nil
}

// viewAsSource returns the target with the settings of the source.
func (c *keyCopy) viewAsSource() (replication.View, error) {
	value, err := c.Settings.ValueOfImage(c.image.Reader())
	if err != nil {
		return nil, err
	}
	return c.Settings.ViewKeyWith(c.slot, c.to, value)
}
