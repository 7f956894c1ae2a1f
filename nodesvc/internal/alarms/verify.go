package alarms

import "context"

// VerifyFiles implements replication.Verifier.
func (s *Store) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error {
	if slots := s.slots(); slots != nil {
		return slots.VerifyFiles(ctx, part, parts, pace)
	}
	return nil
}

// Err returns why the database has failed, or nil.
func (s *Store) Err() error {
	if slots := s.slots(); slots != nil {
		return slots.Err()
	}
	return nil
}

// Damage is that method of slotstore.Store.
func (s *Store) Damage() (kept string, cause error) {
	if slots := s.slots(); slots != nil {
		return slots.Damage()
	}
	return "", nil
}
