package nodesvc

// Replayer is a [Keyed] service whose keys can be restored from the archive one by one. It promises that a record changes only the key
// for which Update has made it, and depends on no other key.
//
// The archive has the slots of any other service as a whole: it can rebuild the cluster, but neither restore nor erase a key.
type Replayer interface {
	Keyed
	// OpenScratch returns a second instance of the service, without state. The node applies an image and records of a key to it, and takes
	// the image that results. It may use dir, which is empty and is deleted afterwards. It need not sync anything. On a node without a data
	// directory, dir is "", and the instance keeps its state in memory.
	OpenScratch(dir string) (Scratch, error)
}

// Scratch is an instance of a service that serves no requests. If it is an [io.Closer], the node closes it.
type Scratch interface {
	Service
	Keyed
}
