package setup

import (
	"bytes"
	"context"
	"debug/elf"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/build"
)

const packageSizeMax = 1 << 30

var architectures = map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64"}

// readPackage returns what machines of an architecture install.
func (d *Directory) readPackage(architecture string) (p plan.Package, err error) {
	path := d.Path(strings.ReplaceAll(d.Package, "{arch}", architecture))
	if p.Name = filepath.Base(path); d.Package == "" {
		p.Name = strings.TrimSpace(fmt.Sprintf("this computer's stead %s %.8s", build.Version, build.This().Revision))
		if path, err = os.Executable(); err != nil {
			return p, err
		}
	}
	if p.Content, err = ReadFile(path, packageSizeMax); err != nil {
		return p, fmt.Errorf("cannot read the package: %w", err)
	}
	p.Digest, p.IsDeb = plan.Digest(p.Content), bytes.HasPrefix(p.Content, []byte("!<arch>\ndebian-binary"))
	if !fits(p, architecture) {
		return p, fmt.Errorf(`%s is no .deb or binary for Linux on %s: name one in %s, such as package = "stead_%s-1_{arch}.deb"`,
			p.Name, architecture, spec.FileName, build.Version)
	}
	return p, nil
}

// fits judges a .deb by its name. The machine looks inside before it installs one.
func fits(p plan.Package, architecture string) bool {
	if binary, err := elf.NewFile(bytes.NewReader(p.Content)); err == nil {
		return architectures[binary.Machine] == architecture
	}
	for _, other := range architectures {
		if other != architecture && strings.HasSuffix(p.Name, "_"+other+".deb") {
			return false
		}
	}
	return p.IsDeb
}

// describePackages finds the build of each package that would replace another one. A machine runs a package that is not this binary.
func (s *surveyor) describePackages(ctx context.Context) error {
	builds := map[string]plan.Build{} // by the digests of their packages
	for _, m := range s.dir.Machines {
		p := s.input.Packages[m.Name]
		switch {
		case !s.input.Facts[m.Name].RunsOtherThan(p):
			continue
		case s.dir.Package == "":
			p.Build = s.options.Build
			p.Build.Digest = p.Digest
		case builds[p.Digest] != plan.Build{}:
			p.Build = builds[p.Digest]
		default:
			s.options.say("sending %s to %s, to read its version", p.Name, m.Name)
			output, err := s.fleet.run(ctx, m.Name, p.DescribeScript(), p.Content)
			if err != nil {
				return fmt.Errorf("cannot use the package %s on %s: %w", p.Name, m.Name, err)
			}
			p.Build = plan.ParseBuild(output)
			builds[p.Digest] = p.Build
		}
		s.input.Packages[m.Name] = p
	}
	return nil
}
