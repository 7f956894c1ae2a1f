package slotstore

import "context"

// VerifyFiles implements nodesvc.Verifier. The store fails if a file is damaged.
func (s *Store) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) (err error) {
	if s.files == nil {
		return nil
	}
	defer s.recoverPanic(&err)
	return s.files.Verify(ctx, part, parts, pace)
}
