package slotstore

import "context"

// VerifyFiles implements nodesvc.Verifier. The store fails if a file is damaged.
func (s *Store) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) (err error) {
	if s.files == nil {
		return nil
	}
	defer s.db.recoverPanic(&err)
	if err := s.blobs.verifyPart(part, parts, pace); err != nil {
		return err
	}
	return s.files.Verify(ctx, part, parts, pace)
}

// Damage returns the directory in which repairs keep damaged files, which need not exist, and why Open has repaired or created the store,
// if it has. The node reports that, and removes the directory when it has all slots whole.
func (s *Store) Damage() (kept string, cause error) {
	if s.files == nil {
		return "", nil
	}
	return s.files.Damage()
}
