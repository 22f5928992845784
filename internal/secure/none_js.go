package secure

import (
	"errors"
	"net"
)

// The browser build opens no connections. These stubs keep half a megabyte of cryptographic
// code out of it.
var errPage = errors.New("network connections are not available in the browser")

// Key, Keys and Secret are empty placeholders.
type (
	Key    struct{}
	Keys   []Key
	Secret struct{}
)

type Verifier struct{ Public, Node []byte }

func (Secret) Verifier() (v Verifier) { return v }
func (Secret) String() string         { return "" }

func NewSecret() (s Secret) { return s }

func ParseSecret(string) (s Secret, err error) { return s, errPage }

func ReadKeys(string) (Keys, error) { return nil, errPage }

func DialWith(net.Conn, *Credentials, []byte) (net.Conn, error) { return nil, errPage }
