package nodesvc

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
	"github.com/stead-io/stead/internal/slotclient"
)

// copiesMax is how many keys are copied to a node at a time. Others wait.
const copiesMax = 4

// keyCopier copies to keys whose slots this node serves. It gets the whole image first: only the installation holds the slot, and makes
// the target's requests wait.
type keyCopier struct {
	keyChanger
	places chan struct{} // has a token for each copy in progress
}

func newKeyCopier(n *Node) keyCopier { return keyCopier{keyChanger{n}, make(chan struct{}, copiesMax)} }

func (c keyCopier) routes() []keyRoute {
	return []keyRoute{{method: http.MethodPost, name: keychange.CopyName, serve: c.serve, forNodes: true}}
}

func (c keyCopier) serve(w http.ResponseWriter, r *http.Request) (err error) {
	attempt := &keyCopy{keyChanger: c.keyChanger}
	if attempt.opened, attempt.service, err = c.read(w, r, &attempt.asked); err != nil {
		return err
	}
	var problem *api.Problem
	if attempt.from, attempt.to, problem = attempt.asked.Keys(); problem != nil {
		return problem
	}
	attempt.slot = c.node.View().Slot(attempt.to)
	if err := c.node.Read(r.Context(), attempt.to, attempt.checkFree); err != nil {
		return err
	}
	reportChange(w, func(report *changeReport) (any, error) {
		release, err := report.awaitPlace(r.Context(), c.places, "waiting for other copies")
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
	keyChanger
	opened   *openedSlots
	service  Keyed
	asked    keychange.Copy
	from, to []byte
	slot     api.Slot // of to
	report   *changeReport

	image  *imageSpool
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
		return targetExists("to")
	}
}

func targetExists(field string) *api.Problem {
	return api.NewProblem(api.CodePrecondition, "the target exists").InField(field).WithNext("to overwrite it, add --replace")
}

func (c *keyCopy) run(ctx context.Context) (copied api.KeyCopied, err error) {
	nodes, err := c.node.keyPeers.current()
	if err != nil {
		return copied, err
	}
	c.image = &imageSpool{dir: c.node.dir.path}
	defer c.image.discard()
	c.report.begin("waiting for the source", 0)
	if err := nodes.Retry(ctx, nodes.View().Slot(c.from), func(node ring.Node) error { return c.pull(ctx, nodes, node) }); err != nil {
		return copied, errors.Join(keychange.ProblemOf(err), errFinal)
	}
	if !c.asked.Force {
		if err := c.checkCopy(c.image, c.to, c.report); err != nil {
			return copied, err
		}
	}
	c.report.send(keychange.Event{Image: c.digest})
	c.report.begin("writing", c.image.size)
	err = c.around(ctx, c.to, false, c.change)
	return api.KeyCopied{From: c.asked.From, To: c.asked.To, Bytes: c.bytes}, err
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
	if limit := c.node.restrictions.ruleOf(c.to).Bytes; limit > 0 && c.bytes > limit {
		return api.NewProblem(api.CodeKeyFull, "the source has %d bytes, and the target's limit is %d", c.bytes, limit).
			WithNext("raise the limit: stead keys limit KEY --bytes SIZE")
	}
	free, _ := strconv.ParseInt(response.Header.Get(headerFreeBytes), 10, 64)
	c.report.begin("reading", c.bytes+free)
	c.image.discard()
	digest := sha256.New()
	if _, err := io.CopyBuffer(io.MultiWriter(c.image, digest, c.report), response.Body, make([]byte, imageBufferSize)); api.CodeOf(err) != "" {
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
	err := c.install(ctx, c.to, func(yield func([]byte, error) bool) {
		if isNeeded, refusal = c.decide(held); isNeeded {
			image := io.TeeReader(c.image.reader(), io.MultiWriter(untilDone{held}, c.report))
			c.service.Install(c.slot, c.to, bufio.NewReaderSize(image, imageBufferSize))(yield)
		}
	}, func() {
		if isNeeded {
			mayApply()
		}
	})
	if err == nil && !isNeeded {
		err = c.node.Read(ctx, c.to, func() error { return refusal })
	}
	if err != nil || !c.asked.Replace {
		return err
	}
	return c.opened.resetMarks(ctx, c.slot, c.to)
}

// decide reports whether to install the image. It runs with the target locked.
func (c *keyCopy) decide(held context.Context) (isNeeded bool, err error) {
	if c.asked.Earlier == nil {
		err := c.checkFree()
		return err == nil, err
	}
	target, err := digestOf(held, func() (View, error) { return c.service.ViewKey(c.slot, c.to) })
	if err != nil {
		return false, err
	}
	isNeeded, problem := c.asked.Earlier.Decide(target, c.digest)
	if problem != nil {
		return false, errors.Join(problem, errFinal)
	}
	return isNeeded, nil
}
