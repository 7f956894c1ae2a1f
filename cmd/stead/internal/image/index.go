package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// documentsMax limits how many manifests and indexes are read to find an image.
const documentsMax = 64

// PlatformError says that an image is not for the nodes.
type PlatformError struct {
	Wanted string   // the architecture
	Found  []string // such as linux/arm64
}

func (e *PlatformError) Error() string {
	return fmt.Sprintf("it is for %s, and the nodes are linux/%s", strings.Join(e.Found, ", "), e.Wanted)
}

// document is a manifest or an index. Their media types are optional, so only their fields tell them apart.
type document struct {
	Manifests []v1.Descriptor `json:"manifests"`
	Config    *v1.Descriptor  `json:"config"`
	Layers    []v1.Descriptor `json:"layers"`
}

// search looks for the images of one architecture below an index.
type search struct {
	store        store
	architecture string
	found        []parts
	matches      int      // counts an image under each of its tags
	others       []string // platforms
	read         int
	missing      error // an archive may list platforms that it lacks
}

// findImage returns the first image for an architecture in a manifest or an index, as the specification says. Those entries of the index
// for which isSeparate is true are no alternatives, so they must all lead to the same image.
func findImage(from store, content []byte, architecture string, isSeparate func(v1.Descriptor) bool) (parts, error) {
	s := &search{store: from, architecture: architecture}
	switch err := s.visit(content, isSeparate); {
	case err != nil:
		return parts{}, err
	case len(s.found) > 1:
		return parts{}, errSeveral(len(s.found))
	case len(s.found) == 1:
		return s.found[0], nil
	case s.missing != nil:
		return parts{}, fmt.Errorf("it lists an image for linux/%s, and does not contain it: %w", architecture, s.missing)
	case len(s.others) > 0:
		return parts{}, &PlatformError{Wanted: architecture, Found: slices.Compact(slices.Sorted(slices.Values(s.others)))}
	}
	return parts{}, errors.New("it has no container image in a format of Docker since 2016, or of OCI")
}

func errSeveral(count int) error { return fmt.Errorf("it has %d images; save only one", count) }

func isNeverSeparate(v1.Descriptor) bool { return false }

func (s *search) visit(content []byte, isSeparate func(v1.Descriptor) bool) error {
	var d document
	if err := json.Unmarshal(content, &d); err != nil {
		return fmt.Errorf("cannot read a manifest: %w", err)
	}
	if d.Config != nil {
		isKnown := slices.ContainsFunc(s.found, func(p parts) bool { return p.config.Digest == d.Config.Digest }) // under another tag
		if d.Config.MediaType.IsConfig() {
			s.matches++
			if !isKnown {
				s.found = append(s.found, parts{config: *d.Config, layers: d.Layers})
			}
		}
		return nil
	}
	before := s.matches
	for _, child := range d.Manifests {
		isAlternative := s.matches > before && !isSeparate(child)
		if isAlternative || !s.mayFit(child) {
			continue
		}
		s.read++
		if s.read > documentsMax {
			return fmt.Errorf("it has more than %d manifests", documentsMax)
		}
		content, err := readDocument(s.store, child)
		if errors.Is(err, fs.ErrNotExist) {
			s.missing = err
			continue
		} else if err != nil {
			return fmt.Errorf("cannot read a manifest: %w", err)
		}
		if err := s.visit(content, isNeverSeparate); err != nil {
			return err
		}
	}
	return nil
}

// mayFit leaves out unknown media types, other platforms, attestations, and variants that only newer processors run.
func (s *search) mayFit(child v1.Descriptor) bool {
	if kind := child.MediaType; kind != "" && !kind.IsImage() && !kind.IsIndex() {
		return false
	}
	platform := child.Platform
	if child.Annotations["io.containerd.manifest.subject"] != "" || platform != nil && platform.OS == "unknown" {
		return false
	} else if platform == nil {
		return true
	}
	isBaseline := platform.Variant == "" || platform.Variant == baselines[s.architecture]
	if platform.OS == "linux" && platform.Architecture == s.architecture && isBaseline {
		return true
	}
	s.others = append(s.others, strings.TrimSuffix(platform.OS+"/"+platform.Architecture+"/"+platform.Variant, "/"))
	return false
}

// baselines are the variants that Go builds for by default.
var baselines = map[string]string{"amd64": "v1", "arm64": "v8", "arm": "v7"}
