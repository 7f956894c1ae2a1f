package place

import (
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// A key may wake every minute, and a short sleep puts its files at no more risk than staying awake. So one wake in wholeEvery compares
// a large key as verify.go says. The others compare its first RewakeSize bytes, and the files that have changed or are not audited.
const (
	wholeEvery = 24 * time.Hour
	RewakeSize = 8 << 20
)

// wasComparedLately reports whether a wake has compared a key as a whole within wholeEvery.
func (pl *Placer) wasComparedLately(key []byte) bool {
	at, isKnown := pl.compared.Load(string(key))
	return isKnown && time.Since(at.(time.Time)) < wholeEvery
}

// forgetComparison has the next wake compare a key as a whole.
func (pl *Placer) forgetComparison(key []byte) { pl.compared.Delete(string(key)) }

// noteComparison is called when a wake has succeeded.
func (p *placement) noteComparison() {
	switch {
	case p.isRewake && p.isChanged: // what has changed one file may have changed others
		p.placer.forgetComparison(p.tree.key)
	case !p.isRewake && !p.local.IsShared() && p.verifier.verified > RewakeSize:
		p.placer.compared.Store(string(p.tree.key), p.began)
	}
}

// passesSample reports whether a repeated wake accepts an audited file whose stamp fits. If it reports false, all of the file is compared.
func (v *verifier) passesSample(e dirstore.Entry) bool {
	left := RewakeSize - v.sampled
	v.sampled += max(e.Size, CostMin)
	switch {
	case e.Kind == dirstore.KindDatabase && !filestat.IsAlone(v.tree.root, e.Path):
		return false
	case left <= 0:
		return true
	case e.Size <= left:
		return false
	default:
		return v.hasBeginning(e, min(e.Size, max(left, filestat.ReadSize))) // a database's first page has to be whole
	}
}
