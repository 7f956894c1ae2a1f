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
	others       []string // platforms
	read         int
	missing      error // an archive may list platforms that it lacks
}

// findImage returns the one image for an architecture in a manifest or an index.
func findImage(from store, content []byte, architecture string) (parts, error) {
	s := &search{store: from, architecture: architecture}
	switch err := s.visit(content); {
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

func (s *search) visit(content []byte) error {
	var d document
	if err := json.Unmarshal(content, &d); err != nil {
		return fmt.Errorf("cannot read a manifest: %w", err)
	}
	if d.Config != nil {
		isKnown := slices.ContainsFunc(s.found, func(p parts) bool { return p.config.Digest == d.Config.Digest }) // under another tag
		if !isKnown && d.Config.MediaType.IsConfig() {
			s.found = append(s.found, parts{config: *d.Config, layers: d.Layers})
		}
		return nil
	}
	for _, child := range d.Manifests {
		if !s.mayFit(child) {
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
		if err := s.visit(content); err != nil {
			return err
		}
	}
	return nil
}

// mayFit leaves out other platforms, attestations, and variants that only newer processors run.
func (s *search) mayFit(child v1.Descriptor) bool {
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
