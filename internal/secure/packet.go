//go:build !js

package secure

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"sync"
)

// saltBytes is the length of the salt that gives each process its own encryption keys, so
// that no two packets in a cluster share both a key and a nonce.
const saltBytes = 16

// sendersMax limits the cache of other senders' ciphers.
const sendersMax = 1024

// Packets encrypts and decrypts gossip packets using AES-256-GCM with a random nonce, under
// derive(key, "syncsh 1 gossip" + salt). A sealed packet consists of the salt, the nonce
// and the ciphertext. Packets is safe for concurrent use.
//
// There is no replay protection, so receivers must treat a packet only as a hint.
type Packets struct {
	mu   sync.Mutex
	keys Keys
	own  []sealing // one per key
	open map[[saltBytes]byte]cipher.AEAD
}

// A sealing holds a salt and the cipher derived from that salt.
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
	p.keys = keys
	p.own = nil
	p.open = map[[saltBytes]byte]cipher.AEAD{}
	for _, k := range keys {
		var salt [saltBytes]byte
		rand.Read(salt[:])
		p.own = append(p.own, sealing{salt, sealer(k, salt)})
	}
}

// Seal returns one encrypted copy of packet per key, so that a node needs only one of the
// keys to read the packet.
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

// Open decrypts a sealed packet. It returns false if no key matches.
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
		p.open[salt] = s // cache only authenticated senders
		return packet, true
	}
	return nil, false
}

// Overhead is the number of bytes that sealing adds to a packet.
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
