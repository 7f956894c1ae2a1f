package setup

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// WriteFiles writes the files of each machine below a new or empty directory, and prints what remains to do.
func (d *Directory) WriteFiles(target string, out, warnings io.Writer) error {
	layout, err := d.layout()
	if err == nil {
		err = cmp.Or(d.certify(layout, d.Machines, d.issue), certifyAdded(layout, d.issue, func(*plan.Layout, spec.Machine) bool { return true }))
	}
	if err != nil {
		return err
	}
	if err := makePrivateDirectory(target); err != nil {
		return err
	}
	text := "On each machine, install the package, copy the files to /, and run:\n  chgrp -R stead /etc/stead && systemctl daemon-reload\n"
	for _, m := range d.Machines {
		files, units := layout.Files(m, d.members())
		for _, file := range files {
			if err := writeBelow(filepath.Join(target, m.Name), file); err != nil {
				return err
			}
		}
		text += fmt.Sprintf("%s, for %s:\n%s", filepath.Join(target, m.Name), m.Address, userCommands(layout, m))
		text += "  systemctl enable --now --no-block " + strings.Join(units, " ") + "\n"
	}
	for _, service := range layout.WithAdded() {
		warnOfPrograms(warnings, service)
	}
	commands, err := clusterCommands(layout, target)
	if commands != "" {
		text += "Then, here:\n" + commands
	}
	if err := cmp.Or(err, d.renewOperator(false)); err != nil {
		return err
	}
	_, err = io.WriteString(out, text)
	return err
}

func warnOfPrograms(warnings io.Writer, l *plan.Layout) {
	warnOfVariables(warnings, l)
	for _, named := range plan.NamedPaths(l.Spec) {
		fmt.Fprintf(warnings, "warning: if %s is a file or directory, programs need it in the setting shared\n", named)
	}
	if _, withheld := l.UnlistedVariables(); len(withheld) > 0 {
		fmt.Fprintf(warnings, "warning: programs get these variables only if the setting env lists them: %s\n", strings.Join(withheld, ", "))
	}
}

// userCommands give each added service on a machine its user, and that user its files.
func userCommands(l *plan.Layout, m spec.Machine) (text string) {
	for _, service := range l.Layouts {
		if spec.Includes(service.NodeMachines(), m.Name) {
			text += fmt.Sprintf("  id %[1]s || useradd --system --user-group --no-create-home --shell /usr/sbin/nologin %[1]s\n"+
				"  chgrp -R %[1]s %[2]s && chmod 750 %[2]s\n", service.User(), service.Directory())
		}
	}
	return text
}

// clusterCommands returns what the members must be told. It writes the lists of static nodes to a directory.
func clusterCommands(l *plan.Layout, target string) (text string, err error) {
	for _, service := range l.WithAdded() {
		add := func(words ...string) {
			if service.IsAdded() {
				words = append(words, "--service="+service.Name)
			}
			text += "  stead " + words[1] + " " + words[2] + " " + plan.Call(words[3:]...)
		}
		if service.IsAdded() {
			text += "  stead services add " + plan.Call(service.AddCommand()[3:]...)
		}
		if len(service.Servers) > 0 {
			list := filepath.Join(target, service.Name+".nodes")
			err = cmp.Or(err, os.WriteFile(list, []byte(plan.ServerList(service.Spec)), 0o600))
			add(service.SyncCommand(list)...)
		}
		if routes, _ := service.Routes(); len(routes) > 0 {
			add("stead", "cluster", "set", "routes="+strings.Join(routes, ","))
		}
		if len(service.Sections[spec.Archive]) > 0 {
			add(append([]string{"stead", "archive", "enable"}, service.ArchiveArguments()...)...)
		}
	}
	return text, err
}

// makePrivateDirectory makes a directory that other users and git do not read.
func makePrivateDirectory(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	if entries, err := os.ReadDir(path); err != nil {
		return err
	} else if len(entries) > 0 {
		return fmt.Errorf("%s is not empty: name a new directory", path)
	}
	if err := os.Chmod(path, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(path, ".gitignore"), []byte("*\n"), 0o600)
}

// writeBelow gives a file and its directories the modes that they need on a machine, whatever the umask.
func writeBelow(root string, file plan.File) error {
	path, mode := filepath.Join(root, file.Path), os.FileMode(0o644)
	if strings.HasPrefix(file.Path, "/etc/stead/") {
		mode = 0o640
	} else if filepath.Base(file.Path) == "10-setup.conf" {
		mode = 0o600
	}
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.WriteFile(path, []byte(file.Content), mode)
	}
	for ; err == nil && path != filepath.Dir(root); path, mode = filepath.Dir(path), 0o755 {
		err = os.Chmod(path, mode)
	}
	return err
}
