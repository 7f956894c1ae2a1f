package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
)

// A request adds at most this much of a list to a job, so that it ends within a second.
const (
	listPageSlots = 128
	listPageKeys  = 4000
	listPageBytes = 512 << 10
)

// KeyList is the file of keys of a job.
type KeyList struct {
	Source string
	Keys   []keyfile.Listed
}

// ReadKeyList reads the keys of a file, or of stdin for the path "-". It refuses an empty list.
func ReadKeyList(s *connection.Session, path string, isHex bool) (KeyList, error) {
	list := KeyList{Source: path}
	if path == "-" {
		list.Source = "stdin"
	}
	file, err := cli.OpenOrStdin(path, s.Command.InOrStdin())
	if err != nil {
		return list, fmt.Errorf("cannot read keys: %w", err)
	}
	defer file.Close()
	if list.Keys, err = keyfile.ReadList(file, isHex, api.JobKeysMax); err == nil && len(list.Keys) == 0 {
		err = errors.New("it has no keys")
	}
	if err != nil {
		return list, fmt.Errorf("cannot use %s: %w", list.Source, err)
	}
	return list, nil
}

// Start gives a job its list and starts it. If the job does not get all of the list, start cancels it.
func (l KeyList) Start(s *connection.Session, job api.Job) (api.Job, error) {
	ctx := s.Context()
	view, err := s.Client.Ring(ctx)
	if err == nil {
		upload := listUpload{list: l, session: s, job: job.ID, view: view, line: s.Out.Progress()}
		err = upload.run()
	}
	if err != nil {
		_, cancelErr := s.Client.CancelJob(context.WithoutCancel(ctx), job.ID)
		return job, errors.Join(fmt.Errorf("%w; no request was sent", err), cancelErr)
	}
	started, err := s.Client.ResumeJob(ctx, job.ID, api.JobOptions{})
	if err != nil {
		return job, exit.WithAdvice(err, fmt.Sprintf("see whether it has started: stead jobs show %d", job.ID))
	}
	return started, nil
}

// listUpload sends a list to its job.
type listUpload struct {
	list    KeyList
	session *connection.Session
	job     api.JobID
	view    *ring.View
	line    *output.ProgressLine
	sent    int
}

// run refuses a list in which a line may have been misread, unless its key has state: the request could create that key.
func (u *listUpload) run() error {
	defer u.line.End()
	var doubtful, others []keyfile.Listed
	for _, key := range u.list.Keys[1:] {
		if key.Doubt != "" {
			doubtful = append(doubtful, key)
		} else {
			others = append(others, key)
		}
	}
	first := u.list.Keys[0]
	isFirstNew, err := u.addAll([]keyfile.Listed{first})
	if err == nil {
		_, err = u.addAll(doubtful)
	}
	if err != nil {
		return err
	}
	withoutState, err := u.addAll(others)
	if err != nil {
		return err
	}
	if isFirstNew > 0 && len(u.list.Keys) > 1 && (withoutState == 0 || keyfile.IsHeading(first.Key)) {
		first.Doubt = "seems to be a heading (if it is a key, move it down)"
		return u.refusal(first)
	}
	if u.line.End(); withoutState+isFirstNew > 0 {
		u.session.Out.Say("%d of the %s in %s have no state that the nodes know of; they get the request too",
			withoutState+isFirstNew, output.Plural(len(u.list.Keys), "key"), u.list.Source)
	}
	return nil
}

func (u *listUpload) refusal(key keyfile.Listed) error {
	return fmt.Errorf("cannot use %s: line %d %s, and there is no key %q", u.list.Source, key.Line, key.Doubt, api.Truncate(string(key.Key)))
}

// addAll adds keys in pages, and returns how many have no state.
func (u *listUpload) addAll(keys []keyfile.Listed) (withoutState int64, err error) {
	for _, page := range u.pages(keys) {
		count, err := u.add(page)
		if err != nil {
			return 0, err
		}
		for i := 0; count > 0 && i < len(page) && page[i].Doubt != ""; i++ {
			if isNew, err := u.add(page[i : i+1]); err != nil || isNew > 0 {
				return 0, cmp.Or(err, u.refusal(page[i]))
			}
		}
		withoutState, u.sent = withoutState+count, u.sent+len(page)
		if len(u.list.Keys) > listPageKeys {
			u.line.Draw(u.sent, len(u.list.Keys), fmt.Sprintf("%d of %s listed", u.sent, output.Plural(len(u.list.Keys), "key")))
		}
	}
	return withoutState, nil
}

// pages divides keys so that those of a slot are in few pages: a slot writes a record for each.
func (u *listUpload) pages(keys []keyfile.Listed) (pages [][]keyfile.Listed) {
	bySlot := make([][]keyfile.Listed, u.view.Table.Bits.Slots())
	for _, key := range keys {
		slot := u.view.Slot(key.Key)
		bySlot[slot] = append(bySlot[slot], key)
	}
	bySlot = slices.DeleteFunc(bySlot, func(keys []keyfile.Listed) bool { return len(keys) == 0 })
	for slots := range slices.Chunk(bySlot, listPageSlots) {
		all, begin, size := slices.Concat(slots...), 0, 0
		for i, key := range all {
			if size += 3 * len(key.Key); i == len(all)-1 || i+1-begin == listPageKeys || size >= listPageBytes {
				pages, begin, size = append(pages, all[begin:i+1]), i+1, 0
			}
		}
	}
	return pages
}

func (u *listUpload) add(keys []keyfile.Listed) (withoutState int64, err error) {
	var page api.JobKeys
	for _, key := range keys {
		page.Keys = append(page.Keys, api.EncodeKey(key.Key))
	}
	added, err := connection.Persistently(u.session.Context(), func(ctx context.Context) (api.JobKeysAdded, error) {
		return u.session.Client.AddJobKeys(ctx, u.job, page)
	})
	return added.WithoutState, err
}
