package nodesvc

// Level returns the cluster's level, as far as the node knows it. It is 0 until the node has registered.
func (n *Node) Level() int { return int(n.membership.level.Load()) }
