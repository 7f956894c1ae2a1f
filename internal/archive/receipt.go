package archive

// Receipt identifies an upload of this process. Later ones are greater.
type Receipt string

// LastUpload returns the receipt of the last upload that has succeeded, or "".
func (a *Archive) LastUpload() Receipt {
	a.uploads.mu.Lock()
	defer a.uploads.mu.Unlock()
	return Receipt(a.uploads.stored)
}

// HasMerged reports whether the archiver had come as far as an upload when it wrote the catalog. A nil catalog has merged none.
func (c *Catalog) HasMerged(upload Receipt) bool {
	process, ok := uploaderOf(string(upload))
	return ok && c != nil && c.Uploaders[process] >= string(upload)
}
