// Package floating has what the tests of floating addresses share: a cluster whose proxies are hosts of one Ethernet segment, clients
// that notice when an address gives no answer, and a watch that notices when two hosts have it.
package floating
