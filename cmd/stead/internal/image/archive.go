package image

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

const (
	// archiveMax limits an archive that is copied to a temporary file, in bytes.
	archiveMax = 32 << 30
	// membersMax limits the files in an archive.
	membersMax = 10_000
	// tarBlockSize divides the size of a whole archive.
	tarBlockSize = 512
)

// Names in an archive.
const (
	layoutName       = "oci-layout"
	indexName        = "index.json"
	dockerListName   = "manifest.json"
	pathOfDockerPart = "path" // an annotation
)

var (
	// fileName matches what is meant as a file. A registry must not be asked for it if it is missing.
	fileName = regexp.MustCompile(`^[-./~]|\.(tar|tar\.gz|tgz|tar\.zst|tar\.xz|txz|tar\.bz2|oci)$`)
	// namedByDigest matches the path that docker save gives a configuration.
	namedByDigest = regexp.MustCompile(`(?:^|[/:])([0-9a-f]{64})(?:\.json)?$`)
)

func isArchive(name string) bool { return existsAsArchive(name) || fileName.MatchString(name) }

// existsAsArchive is false for a directory with a program's source, which often has the name of its image.
func existsAsArchive(name string) bool {
	info, err := os.Stat(name)
	if err == nil && info.IsDir() {
		_, err = os.Stat(filepath.Join(name, layoutName))
	}
	return err == nil
}

// Locate returns the name for Open of an image that a file in a directory names.
func Locate(name, dir string) string {
	if dir == "" || filepath.IsAbs(name) {
		return name
	}
	inDir, err := filepath.Abs(filepath.Join(dir, name))
	if err == nil && (existsAsArchive(inDir) || fileName.MatchString(name)) {
		return inDir
	}
	return name
}

// shownName leaves the operator's directories out of the list of releases.
func shownName(name string) string {
	if isArchive(name) {
		return filepath.Base(name)
	}
	return name
}

// archive is the store of what docker save writes, or of the OCI layout as a tar archive or a directory.
type archive struct {
	ctx     context.Context
	dir     *os.Root // nil: it is a file
	file    *os.File
	members map[string]*io.SectionReader
}

func openArchive(ctx context.Context, name string, input io.Reader, progress func(bytes int64)) (_ *archive, err error) {
	a := &archive{ctx: ctx}
	if name != "-" {
		info, err := os.Stat(name)
		if err == nil && info.IsDir() {
			a.dir, err = os.OpenRoot(name)
			return a, err
		}
		if a.file, err = os.Open(name); err != nil {
			return nil, err
		}
		input = a.file
	}
	if !a.isSeekable() {
		err = a.copyFrom(input, progress)
	}
	if err == nil {
		err = a.list()
	}
	if err != nil {
		a.close()
		return nil, err
	}
	return a, nil
}

// isSeekable reports whether the members can be read where they are.
func (a *archive) isSeekable() bool {
	head := make([]byte, headSize)
	_, err := a.file.ReadAt(head, 0) // it fails for a pipe, and without a file
	return err == nil && decompressorOf(head) == nil
}

// copyFrom replaces the file by a temporary one without a name.
func (a *archive) copyFrom(input io.Reader, progress func(bytes int64)) error {
	plain, err := decompress(input)
	if err != nil {
		return err
	}
	defer plain.Close()
	defer a.file.Close() // the one that it has now
	if a.file, err = os.CreateTemp("", "stead-image-"); err != nil {
		return err
	}
	if err := os.Remove(a.file.Name()); err != nil {
		return err
	}
	for size := int64(0); size <= archiveMax; {
		n, err := io.CopyN(a.file, plain, 1<<20)
		size += n
		if err == io.EOF {
			return nil
		} else if err = errors.Join(err, a.ctx.Err()); err != nil {
			return fmt.Errorf("cannot read the archive after %d bytes: %w", size, err)
		}
		progress(size)
	}
	return fmt.Errorf("an archive can have %d GiB", archiveMax>>30)
}

// list finds the members. docker save writes a layer that an image has twice as a link.
func (a *archive) list() error {
	a.members = make(map[string]*io.SectionReader)
	links, whole := make(map[string]string), io.NewSectionReader(a.file, 0, 1<<62)
	for reader, count := tar.NewReader(whole), 0; count < membersMax; count++ {
		header, err := reader.Next()
		offset, _ := whole.Seek(0, io.SeekCurrent) // it never fails
		if err == io.EOF && offset%tarBlockSize != 0 {
			err = io.ErrUnexpectedEOF
		}
		if err == io.EOF {
			for name, target := range links {
				a.members[name] = a.members[target]
			}
			return nil
		} else if err != nil {
			return fmt.Errorf("it is cut off, or is no tar archive: %w", err)
		}
		switch name := path.Clean(header.Name); header.Typeflag {
		case tar.TypeReg:
			a.members[name] = io.NewSectionReader(a.file, offset, header.Size)
		case tar.TypeSymlink:
			links[name] = path.Join(path.Dir(name), header.Linkname)
		case tar.TypeLink:
			links[name] = path.Clean(header.Linkname)
		}
	}
	return fmt.Errorf("it has more than %d files: %w", membersMax, errNoImage)
}

var errNoImage = errors.New("it is no archive of an image; write one with docker save, not docker export")

func (a *archive) choose(architecture string) (parts, error) {
	content, err := a.readFile(indexName)
	var index document
	if err == nil && json.Unmarshal(content, &index) == nil && len(index.Manifests) > 0 {
		return findImage(a, content, architecture, isSavedImage)
	}
	if content, err = a.readFile(dockerListName); errors.Is(err, fs.ErrNotExist) {
		return parts{}, errNoImage
	} else if err != nil {
		return parts{}, fmt.Errorf("cannot read %s: %w", dockerListName, err)
	}
	return a.chooseInList(content)
}

// isSavedImage reports whether an entry of an archive's own index is one of the images that were saved, and not a variant of one.
func isSavedImage(entry v1.Descriptor) bool {
	return entry.Platform == nil || entry.Annotations["org.opencontainers.image.ref.name"] != ""
}

// chooseInList reads the format of Docker before version 25, which names the parts by their paths.
func (a *archive) chooseInList(content []byte) (chosen parts, err error) {
	var list []struct {
		Config string
		Layers []string
	}
	if err := json.Unmarshal(content, &list); err != nil || len(list) == 0 {
		return chosen, errNoImage
	} else if len(list) > 1 {
		return chosen, errSeveral(len(list))
	}
	if chosen.config, err = a.describe(list[0].Config); err != nil {
		return chosen, err
	}
	if match := namedByDigest.FindStringSubmatch(list[0].Config); match != nil {
		chosen.config.Digest = v1.Hash{Algorithm: "sha256", Hex: match[1]}
	}
	for _, name := range list[0].Layers {
		layer, err := a.describe(name)
		if err != nil {
			return chosen, err
		}
		chosen.layers = append(chosen.layers, layer)
	}
	return chosen, nil
}

func (a *archive) describe(name string) (v1.Descriptor, error) {
	content, size, err := a.member(name)
	if err != nil {
		return v1.Descriptor{}, err
	}
	return v1.Descriptor{Size: size, Annotations: map[string]string{pathOfDockerPart: name}}, content.Close()
}

func (a *archive) readFile(name string) ([]byte, error) {
	part, err := a.describe(name)
	if err != nil {
		return nil, err
	}
	return readDocument(a, part)
}

func (a *archive) open(part v1.Descriptor) (io.ReadCloser, error) {
	name := part.Annotations[pathOfDockerPart]
	if part.MediaType != "" || name == "" {
		name = path.Join("blobs", part.Digest.Algorithm, part.Digest.Hex)
	}
	content, _, err := a.member(name)
	return content, err
}

func (a *archive) member(name string) (content io.ReadCloser, size int64, err error) {
	if a.dir == nil {
		member := a.members[path.Clean(name)]
		if member == nil {
			return nil, 0, fmt.Errorf("the archive is incomplete: %q: %w", name, fs.ErrNotExist)
		}
		return io.NopCloser(io.NewSectionReader(member, 0, member.Size())), member.Size(), nil
	}
	info, err := a.dir.Stat(name)
	if err != nil {
		return nil, 0, err
	} else if !info.Mode().IsRegular() {
		return nil, 0, fmt.Errorf("%q is no regular file", name)
	}
	file, err := a.dir.Open(name)
	return file, info.Size(), err
}

func (a *archive) close() {
	if a.dir != nil {
		_ = a.dir.Close()
	}
	_ = a.file.Close()
}
