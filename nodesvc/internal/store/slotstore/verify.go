package slotstore

import "context"

func (s *pebbleStore) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) (err error) {
	if s.files == nil {
		return nil
	}
	defer s.db.recoverPanic(&err)
	if err := s.blobs.verifyPart(part, parts, pace); err != nil {
		return err
	}
	return s.files.Verify(ctx, part, parts, pace)
}

func (s *pebbleStore) Damage() (kept string, cause error) {
	if s.files == nil {
		return "", nil
	}
	return s.files.Damage()
}
