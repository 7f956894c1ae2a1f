package api

import "time"

// ChangeKindToken is the kind of a change that creates or revokes a token.
const ChangeKindToken = "token"

// Token is a token that the cluster keeps, without its secret.
type Token struct {
	Name string `json:"name"`
	Role string `json:"role"` // tenants
	// Prefix limits the token to the keys that begin with it. It is encoded as in Stead-Key.
	Prefix    string    `json:"prefix,omitempty"`
	Variables []string  `json:"variables,omitempty"` // the names of those that it may set for a new key
	Programs  []string  `json:"programs,omitempty"`  // that it may choose for a new key
	Expires   time.Time `json:"expires,omitzero"`    // absent: it lasts until it is revoked
}

// TokenCreation is the body of POST /v1/tokens. The client makes the secret, so the cluster never has to return it.
type TokenCreation struct {
	Token
	// Digest is the SHA-256 of the whole secret, in hexadecimal. A secret is stead_token_ and 64 random hexadecimal digits.
	Digest string `json:"digest"`
}

// ListedToken is a token, as operators see it.
type ListedToken struct {
	Token
	Created   time.Time `json:"created"`
	CreatedBy string    `json:"created_by"`
	IsExpired bool      `json:"expired,omitempty"` // by the member's clock
}

// TokenList is the response to GET /v1/tokens.
type TokenList struct {
	Tokens []ListedToken `json:"tokens"` // by name
}

// TokenRevocation is the body of POST /v1/tokens/revoke.
type TokenRevocation struct {
	Name string `json:"name"`
}
