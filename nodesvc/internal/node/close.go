package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// Leave implements the method of nodesvc.Node, which has the contract.
func (n *Node) Leave(ctx context.Context) error {
	n.leaveOnce.Do(func() {
		n.leaveErr = n.Membership.Leave(ctx)
		n.uploadLastChanges(ctx)
	})
	return n.leaveErr
}

// Close implements the method of nodesvc.Node, which has the contract.
func (n *Node) Close(ctx context.Context) error {
	n.closeOnce.Do(func() { n.closeErr = n.close(ctx) })
	return n.closeErr
}

func (n *Node) close(ctx context.Context) error {
	left := n.Leave(ctx)
	n.public.Close(ctx)
	n.stop()
	stopped := make(chan error, 1)
	go func() {
		n.running.Wait()
		opened := n.slots.Opened.Load()
		closed := errors.Join(closeSlots(opened, n.Err()), n.releaseIfRebuilt(opened))
		n.Keys.Close()
		n.archive.Close()
		n.closeControl()
		n.closeResolver()
		n.dir.Close()
		stopped <- closed
	}()
	select {
	case closed := <-stopped:
		return errors.Join(left, closed)
	case <-ctx.Done():
		return fmt.Errorf("cannot close node %s in time: %w", n.config.ID, ctx.Err())
	}
}

// closeSlots closes the slots, if they were opened. It returns no error if the node had failed before: Err has that.
func closeSlots(opened *nodeslots.Opened, failure error) error {
	if opened == nil {
		return nil
	}
	if err := opened.Close(); err != nil && failure == nil {
		return fmt.Errorf("cannot close slots: %w", err)
	}
	return nil
}

// releaseIfRebuilt lets the next start of a node without data join the rebuilt cluster. The slots are closed.
func (n *Node) releaseIfRebuilt(opened *nodeslots.Opened) error {
	if !errors.Is(n.Err(), datadir.ErrRebuilt) {
		return nil
	}
	err := checkUnwritten(opened)
	if err == nil {
		err = n.dir.Release()
	}
	if err != nil {
		return fmt.Errorf("%w: %w; the data is kept: start the node with an empty data directory", datadir.ErrForeignDirectory, err)
	}
	return nil
}

// checkUnwritten returns an error unless it is certain that no slot has had a write. opened may be nil.
func checkUnwritten(opened *nodeslots.Opened) error {
	if opened == nil {
		return errors.New("its slots were not opened")
	}
	for _, held := range opened.Engine.Slots() {
		if held.Last > 0 || held.Applied > 0 {
			return fmt.Errorf("slot %d has writes from before the cluster was rebuilt", held.Slot)
		}
	}
	return nil
}
