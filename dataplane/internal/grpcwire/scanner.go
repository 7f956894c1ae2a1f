package grpcwire

// prefixLength is how many bytes precede a message: a flag, and its length in four bytes.
const prefixLength = 5

// Scanner follows the messages of a stream that arrives in pieces. The zero value is at the beginning of a stream.
type Scanner struct {
	// Complete is how many messages have ended.
	Complete int64
	// Longest is the highest length that a message has announced, in bytes.
	Longest int64

	prefix int   // bytes that have arrived of the current message's prefix
	left   int64 // bytes to come of the message; while the prefix arrives, the digits of its length so far
}

// Scan follows the next piece. It returns the position in it at which its last complete message ends, or 0.
func (s *Scanner) Scan(piece []byte) (end int) {
	for at := 0; at < len(piece); {
		if s.prefix < prefixLength {
			s.scanPrefix(piece[at])
			at++
		} else {
			n := min(s.left, int64(len(piece)-at))
			s.left -= n
			at += int(n)
		}
		if s.prefix == prefixLength && s.left == 0 {
			s.Complete++
			s.prefix, end = 0, at
		}
	}
	return end
}

func (s *Scanner) scanPrefix(c byte) {
	if s.prefix > 0 {
		s.left = s.left<<8 | int64(c)
	}
	s.prefix++
	if s.prefix == prefixLength {
		s.Longest = max(s.Longest, s.left)
	}
}

// missing returns how many bytes the current message lacks, or 0 if its length is not known yet.
func (s *Scanner) missing() int64 {
	if s.prefix < prefixLength {
		return 0
	}
	return s.left
}
