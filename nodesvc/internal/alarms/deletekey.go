package alarms

import "encoding/json"

// DeleteKey returns the record that deletes all that the store has of a key. Its result is how many alarms that were, an int.
func DeleteKey(key []byte) []byte { return record{Do: opDeleteKey, Key: key}.encode() }

// deleteKey deletes all alarms of the key, its pause, and the marks of jobs.
func (c *change) deleteKey() (count int) {
	count = c.deleteAlarms()
	c.pauseKey(false)
	c.deleteKeyMarks()
	return count
}

func (c *change) deleteAlarms() (count int) {
	from := keyed(entryPart, c.key)
	for stored, err := range c.stored.Range(from, after(from)) {
		var e entry
		if err == nil {
			err = json.Unmarshal(stored.Value, &e)
		}
		if err != nil {
			c.keep(err)
			break
		}
		c.remove(&e)
		c.batch.Delete(stored.Key)
		count++
	}
	return count
}
