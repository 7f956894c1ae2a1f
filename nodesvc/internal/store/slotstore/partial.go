package slotstore

import "github.com/stead-io/stead/api"

// A slot with values that cannot be mended is partial. They have zeros at first, so that the node can apply the rest of its log, which has
// writes of other keys. NoteDamage then deletes them. In between, the slot counts as being restored: a crash leaves it empty.

// loss has the values that a partial slot is about to lose.
type loss struct {
	keys   [][]byte
	mender Mender
}

// blank makes a slot partial.
func (s *pebbleStore) blank(slot api.Slot, damaged []damagedBlob, lost loss) error {
	h, err := s.header(slot)
	if err != nil {
		return err
	}
	if h.restoring {
		return s.Drop(slot)
	}
	h.restoring = true
	s.losses.Store(slot, lost)
	for _, d := range damaged {
		err := s.writeSlot(slot, s.db.durably, func(b *pebbleBatch) error {
			for i, key := range d.keys {
				b.Set(key, make([]byte, d.pointers[i].Size))
			}
			return b.batch.Set(headerKey(slot), h.append(nil), nil)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *pebbleStore) IsPartial(slot api.Slot) (isPartial bool, err error) {
	if _, hasLoss := s.losses.Load(slot); !hasLoss {
		return false, nil
	}
	defer s.db.recoverPanic(&err)
	h, err := s.header(slot)
	return h.restoring, err
}

func (s *pebbleStore) NoteDamage(slot api.Slot) (err error) {
	if isPartial, err := s.IsPartial(slot); !isPartial {
		return err
	}
	defer s.db.recoverPanic(&err)
	h, err := s.header(slot)
	if err != nil {
		return err
	}
	h.restoring = false
	stored, _ := s.losses.LoadAndDelete(slot)
	lost := stored.(loss)
	return s.writeSlot(slot, s.db.durably, func(b *pebbleBatch) error {
		for _, key := range lost.keys {
			b.Delete(key)
		}
		b.keep(lost.mender.Lose(b, lost.keys))
		return b.batch.Set(headerKey(slot), h.append(nil), nil)
	})
}
