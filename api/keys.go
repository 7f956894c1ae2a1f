package api

// NodeKeysPath is the prefix of the paths at which members and other nodes ask a node about keys. The control API has the same
// operations for users, below /v1/keys.
const NodeKeysPath = ReservedPrefix + "keys/"

// Withheld stands for a text that may name keys, in responses to other roles than operators.
const Withheld = "only operators see the details"
