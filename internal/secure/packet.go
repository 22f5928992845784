//go:build !js

package secure

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"sync"
)

// saltBytes name the process that has sealed a packet: each seals under keys of its
// own, so that no two packets of a cluster have one key and one nonce.
const saltBytes = 16

// sendersMax bounds the keys of others that are kept.
const sendersMax = 1024

// Packets seals and opens packets of gossip: AES-256 in GCM with a random nonce,
// under derive(key, "syncsh 1 gossip" + salt). A sealed packet is the salt, the nonce
// and the encrypted text. It is safe for any number of goroutines.
//
// A packet that somebody has kept and sends again is opened like the first: whoever
// reads it must take it for a hint.
type Packets struct {
	mu   sync.Mutex
	keys Keys
	own  []sealing // for each of keys
	open map[[saltBytes]byte]cipher.AEAD
}

// sealing is a salt and the cipher whose key is derived with it.
type sealing struct {
	salt [saltBytes]byte
	cipher.AEAD
}

// NewPackets returns Packets for the keys.
func NewPackets(keys Keys) *Packets {
	p := new(Packets)
	p.SetKeys(keys)
	return p
}

// SetKeys replaces the keys.
func (p *Packets) SetKeys(keys Keys) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys, p.own, p.open = keys, nil, map[[saltBytes]byte]cipher.AEAD{}
	for _, k := range keys {
		var salt [saltBytes]byte
		rand.Read(salt[:]) //nolint:errcheck // never fails
		p.own = append(p.own, sealing{salt, sealer(k, salt)})
	}
}

// Seal returns the packet sealed under each key: a node with any of the keys can open one.
func (p *Packets) Seal(packet []byte) [][]byte {
	p.mu.Lock()
	own := p.own
	p.mu.Unlock()
	out := make([][]byte, len(own))
	for i, s := range own {
		b := make([]byte, saltBytes, saltBytes+s.Overhead()+len(packet))
		copy(b, s.salt[:])
		out[i] = s.Seal(b, nil, packet, nil)
	}
	return out
}

// Open returns what was sealed; false says that no key fits.
func (p *Packets) Open(sealed []byte) (packet []byte, ok bool) {
	if len(sealed) < saltBytes {
		return nil, false
	}
	salt := [saltBytes]byte(sealed[:saltBytes])
	p.mu.Lock()
	known, keys := p.open[salt], p.keys
	p.mu.Unlock()
	if known != nil {
		if packet, err := known.Open(nil, nil, sealed[saltBytes:], nil); err == nil {
			return packet, true
		}
	}
	for _, k := range keys {
		s := sealer(k, salt)
		packet, err := s.Open(nil, nil, sealed[saltBytes:], nil)
		if err != nil {
			continue
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.open) >= sendersMax {
			clear(p.open)
		}
		p.open[salt] = s // of proven senders only
		return packet, true
	}
	return nil, false
}

// Overhead is how many bytes a sealed packet is longer.
const Overhead = saltBytes + 12 + 16

func sealer(k Key, salt [saltBytes]byte) cipher.AEAD {
	block, err := aes.NewCipher(derive(k[:], "syncsh 1 gossip"+string(salt[:])))
	if err != nil {
		panic("secure: " + err.Error())
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic("secure: " + err.Error())
	}
	return aead
}
