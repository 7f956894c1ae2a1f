package setup

import (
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
		err = d.certify(layout, d.Machines, d.issue)
	}
	if err != nil {
		return err
	}
	if err := makePrivateDirectory(target); err != nil {
		return err
	}
	warnOfVariables(warnings, layout)
	for _, named := range plan.NamedPaths(d.Spec) {
		fmt.Fprintf(warnings, "warning: if %s is a file or directory, programs need it in the setting shared\n", named)
	}
	if _, withheld := layout.UnlistedVariables(); len(withheld) > 0 {
		fmt.Fprintf(warnings, "warning: programs get these variables only if the setting env lists them: %s\n", strings.Join(withheld, ", "))
	}
	text := "On each machine, install the package, copy the files to /, and run:\n  chgrp -R stead /etc/stead && systemctl daemon-reload\n"
	for _, m := range d.Machines {
		files, units := layout.Files(m, d.members())
		for _, file := range files {
			if err := writeBelow(filepath.Join(target, m.Name), file); err != nil {
				return err
			}
		}
		text += fmt.Sprintf("%s, for %s:\n  systemctl enable --now --no-block %s\n", filepath.Join(target, m.Name), m.Address, strings.Join(units, " "))
	}
	if len(d.Sections[spec.Archive]) > 0 {
		text += "Then, here:\n  stead archive enable " + plan.Call(layout.ArchiveArguments()...)
	}
	if err := d.renewOperator(false); err != nil {
		return err
	}
	_, err = io.WriteString(out, text)
	return err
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
