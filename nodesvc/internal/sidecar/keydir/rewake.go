package keydir

import "time"

// A key may wake every minute, and a short sleep puts its files at no more risk than staying awake. So one wake in wholeEvery compares
// a large key as verify.go says. The others compare its first rewakeSize bytes, and the files that have changed or are not audited.
const (
	wholeEvery = 24 * time.Hour
	rewakeSize = 8 << 20
)

// wasComparedLately reports whether a wake has compared a key as a whole within wholeEvery.
func (h *Host) wasComparedLately(key []byte) bool {
	at, isKnown := h.compared.Load(string(key))
	return isKnown && time.Since(at.(time.Time)) < wholeEvery
}

// forgetComparison has the next wake compare a key as a whole.
func (h *Host) forgetComparison(key []byte) { h.compared.Delete(string(key)) }

// noteComparison is called when a wake has succeeded.
func (p *placement) noteComparison() {
	switch {
	case p.isRewake && p.isChanged: // what has changed one file may have changed others
		p.host.forgetComparison(p.key)
	case !p.isRewake && !p.host.isShared() && p.verified > rewakeSize:
		p.host.compared.Store(string(p.key), p.began)
	}
}

// passesSample reports whether a repeated wake accepts an audited file whose stamp fits. If it reports false, all of the file is compared.
func (p *placement) passesSample(e entry) bool {
	left := rewakeSize - p.sampled
	p.sampled += max(e.size, costMin)
	switch {
	case e.kind == kindDatabase && !isAlone(p.root, e.path):
		return false
	case left <= 0:
		return true
	case e.size <= left:
		return false
	default:
		return p.hasBeginning(e, min(e.size, max(left, readSize))) // a database's first page has to be whole
	}
}
