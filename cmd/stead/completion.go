package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

// completionTimeout is the time limit for a completion that needs the control plane.
const completionTimeout = time.Second

// completeWords sets the words that shells complete for a flag.
func completeWords(command *cobra.Command, flag string, words ...string) {
	err := command.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
	if err != nil {
		panic("cannot add a completion: " + err.Error()) // the flag is not defined
	}
}

// complete returns a function that completes the first arguments with words of the control plane. A tab and a description may
// follow each word.
func (o *clientFlags) complete(arguments int, list func(context.Context, *client.Client) []string) cobra.CompletionFunc {
	return func(command *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		const none = cobra.ShellCompDirectiveNoFileComp
		if len(args) >= arguments || bindEnvironment(command.Flags(), os.Getenv) != nil {
			return nil, none
		}
		command.SetErr(io.Discard) // warnings would be in the middle of the line that is typed
		ctx, cancel := context.WithTimeout(client.WithConsistency(context.Background(), "stale"), completionTimeout)
		defer cancel()
		if o.findCluster(command) != nil || o.reach(ctx, command, true) != nil {
			return nil, none
		}
		defer o.found.close()
		c, err := o.connect(command, o.control...)
		if err != nil {
			return nil, none
		}
		defer c.Close()
		return list(ctx, c), none
	}
}

// completeNode completes the first argument with the ids of nodes.
func (o *clientFlags) completeNode(command *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
	return o.complete(1, nodeWords)(command, args, word)
}

func nodeWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Nodes(ctx) // without a response there are no words
	for _, node := range list.Nodes {
		words = append(words, fmt.Sprintf("%s\t%s at %s", node.ID, node.Status, node.Address))
	}
	return words
}

func memberWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Members(ctx)
	for _, member := range list.Members {
		words = append(words, fmt.Sprintf("%s\t%s", member.Name, member.API))
	}
	return words
}

// changeWords returns the newest changes.
func changeWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.RingChanges(ctx, historyRows)
	for _, change := range list.Changes {
		words = append(words, fmt.Sprintf("c%d\t%s by %s, %s", change.ID, change.Cause, change.Actor, formatTime(change.Time)))
	}
	return words
}

// slotWords returns the slots that are not settled: the others are seldom looked at one by one.
func slotWords(ctx context.Context, c *client.Client) (words []string) {
	feed, _ := c.Slots(ctx)
	up := upIn(feed.Nodes)
	for _, slot := range feed.Slots {
		if health := slot.HealthOf(copiesNeeded(feed), up); health != api.SlotSettled {
			words = append(words, fmt.Sprintf("%d\t%s", slot.Slot, health))
		}
	}
	return words
}
