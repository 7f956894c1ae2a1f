package archive

import "context"

// Uploaded returns the bundle that Upload has stored under a name, which is relative to the archive's ID.
func (a *Archive) Uploaded(ctx context.Context, name string) (*Bundle, error) {
	return a.getBundle(ctx, name)
}
