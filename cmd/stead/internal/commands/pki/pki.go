// Package pki has stead pki.
package pki

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/internal/pki"
)

// Command returns stead pki.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use:   "pki",
		Short: "Create a CA and certificates",
		Long: `Create a CA and certificates, if you have no other CA for this. Use the CA for one cluster only: the cluster
trusts each certificate that it has issued. Do not copy the CA's key to other machines. Give a process's
private keys mode 640, the owner root and the process's group, and other private keys mode 600.

With a CA of your own, set the subject's O to stead-ROLE, and its CN to the NAME, as stead pki issue does. Set the extended
key usage to clientAuth, and for members, proxies and nodes also to serverAuth. Put intermediate certificates after the
leaf, in the same file. A static node must serve TLS, even for health checks, with a certificate for its id.

Curl takes the files with --cacert, --cert and --key. It checks a process's address, so issue that process's certificate
with --host.

All processes of a cluster use TLS, or none does. To switch a running cluster, stop all members, and start them with TLS.
Then restart the nodes with TLS, and then the proxies. A request fails until both its proxy and its node have restarted.`,
		Example: `  stead pki init --dir pki
  stead pki issue --dir pki member c1
  stead pki issue --dir pki node n1
  stead pki issue --dir pki operator ann --out ann`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error { return command.Help() },
	}
	var dir string
	command.PersistentFlags().StringVar(&dir, "dir", "pki", "`directory` of the CA")
	command.AddCommand(pkiInitCommand(&dir), pkiIssueCommand(&dir))
	return command
}

func pkiInitCommand(dir *string) *cobra.Command {
	var name string
	var days int
	command := &cobra.Command{
		Use:   "init",
		Short: "Create a CA",
		Args:  cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			if err := pki.Init(*dir, name, days, time.Now()); err != nil {
				return err
			}
			command.PrintErrf("created a CA in %s\n", *dir)
			command.PrintErrf("copy %s/%s to every machine; keep %s/%s secret\n", *dir, pki.CAName, *dir, pki.CAKeyName)
			return nil
		},
	}
	command.Flags().StringVar(&name, "name", "Stead CA", "name of the CA")
	command.Flags().IntVar(&days, "days", pki.DaysCADefault, "number of days that the CA is valid")
	return command
}
