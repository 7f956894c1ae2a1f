// Package kubernetes has stead kubernetes, the hidden steps of the Helm chart.
package kubernetes

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/kubernetes"
)

// Command has the steps of the Helm chart that need a program. The image has no other one, not even a shell.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:    "kubernetes",
		Short:  "Steps of the Helm chart, which run in its pods",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE:   func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	command.AddCommand(certificatesCommand(), stopNodeCommand(), copyProgramCommand(), addServiceCommand(), awaitServiceCommand())
	return command
}

func certificatesCommand() *cobra.Command {
	var release kubernetes.Release
	command := &cobra.Command{
		Use:   "certificates",
		Short: "Create the CA and the certificates of a release as Secrets, and renew those that expire",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			cluster, err := kubernetes.OpenInPod()
			if err != nil {
				return err
			}
			defer cluster.Close()
			issued, err := cluster.IssueCertificates(command.Context(), release, time.Now())
			if err == nil {
				command.PrintErrf("created %s\n", output.Plural(issued, "certificate"))
			}
			return err
		},
	}
	flags := command.Flags()
	flags.StringVar(&release.Name, "name", "stead", "`prefix` of the release's objects")
	flags.StringToStringVar(&release.Labels, "labels", nil, "`labels` of the Secrets")
	flags.StringVar(&release.Service, "service", "", "`name` of the service that the release adds to the cluster of another")
	flags.StringVar(&release.Cluster, "cluster", "", "with --service, `prefix` of the objects of that other release")
	command.MarkFlagsRequiredTogether("service", "cluster")
	flags.IntVar(&release.Members, "members", 3, "number of control members")
	flags.IntVar(&release.Nodes, "nodes", 3, "number of nodes")
	return command
}

func copyProgramCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "copy-program PATH",
		Short: "Copy this program to a volume, for a container with another image",
		Args:  cobra.ExactArgs(1),
		RunE:  func(_ *cobra.Command, args []string) error { return copyProgram(args[0]) },
	}
}

// copyProgram copies this program to a path. An earlier copy is replaced as a whole, because a process may run it.
func copyProgram(path string) (err error) {
	own, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find this program: %w", err)
	}
	from, err := os.Open(own)
	if err != nil {
		return fmt.Errorf("cannot read this program: %w", err)
	}
	defer from.Close()
	to, err := os.CreateTemp(filepath.Dir(path), ".stead-")
	if err != nil {
		return fmt.Errorf("cannot copy this program: %w", err)
	}
	_, err = io.Copy(to, from)
	if err = errors.Join(err, to.Chmod(0o755), to.Close()); err == nil {
		err = os.Rename(to.Name(), path)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("cannot copy this program: %w", err), os.Remove(to.Name()))
	}
	return nil
}
