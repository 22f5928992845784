package gateway

// This file keeps keys, logins and a node's data from being served. It judges a file by its content, because a gateway
// doesn't know where those are.

import (
	"encoding/pem"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
	"github.com/syncsh/syncsh/internal/secure"
)

// credentialBytesMax is far more than a file of keys or logins has, even with comments or certificates.
const credentialBytesMax = 64 << 10

var (
	// dataMagic matches the start of a node's identity, a segment of its log, and a snapshot or backup.
	dataMagic = lazyregexp.New(`^SYNCSH(ID|WL|SN)`)
	// loginSecret matches a connection string up to the end of its secret.
	loginSecret = lazyregexp.New(`syncsh://[\w.-]+:([\w-]+)@`)
)

// privateKind says what a file has that must not be served, or returns "".
func privateKind(file *os.File, info fs.FileInfo) string {
	const magicBytes = 8
	size := info.Size()
	if size > credentialBytesMax {
		size = magicBytes
	}
	content, _ := io.ReadAll(io.NewSectionReader(file, 0, size)) // sending it meets the same error
	if _, err := secure.ParseKeys(content); err == nil {
		return "a cluster key"
	}
	switch text := string(content); {
	case dataMagic.MatchString(text):
		return "a node's data"
	case hasPrivateKey(content):
		return "a private key"
	case hasLogin(text):
		return "a login"
	}
	return ""
}

func hasPrivateKey(content []byte) bool {
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") && len(block.Bytes) > 0 {
			return true
		}
	}
	return false
}

func hasLogin(text string) bool {
	for _, match := range loginSecret.FindAllStringSubmatch(text, -1) {
		if _, err := secure.ParseSecret(match[1]); err == nil {
			return true
		}
	}
	return false
}

// isHidden reports whether a path, which begins with a slash, has a name that is never served.
func isHidden(path string) bool {
	return strings.Contains(strings.Replace(path+"/", "/.well-known/", "/", 1), "/.")
}

// checkFiles rejects a directory that is missing, or that has a file which must not be served.
func (c *Config) checkFiles() error {
	if c.Files == "" {
		return nil
	}
	if info, err := os.Stat(c.Files); err != nil || !info.IsDir() {
		return badConfig("--files %s: no such directory", c.Files)
	}
	s := newFileServer(c.Files, c.SecretFile)
	return fs.WalkDir(os.DirFS(c.Files), ".", func(name string, entry fs.DirEntry, unreadable error) error {
		switch hidden := name != "." && isHidden("/"+name); {
		case unreadable != nil: // each request checks its file again
			return nil
		case hidden && entry.IsDir():
			return fs.SkipDir
		case hidden, !entry.Type().IsRegular() && entry.Type() != fs.ModeSymlink:
			return nil
		}
		file, info, err := openFile(c.Files, name)
		if err != nil { // it can't be served either
			return nil
		}
		defer file.Close()
		if kind := s.withheld(file, info); kind != "" {
			return badConfig("--files %s would publish %s, which has %s; keep the page's files in a directory of their own", c.Files, filepath.Join(c.Files, name), kind)
		}
		return nil
	})
}

// withheld is like privateKind, but also knows the file of the tokens' secret, which has no format.
func (s *fileServer) withheld(file *os.File, info fs.FileInfo) string {
	if s.secretFile != "" {
		if secret, err := os.Stat(s.secretFile); err == nil && os.SameFile(secret, info) {
			return "the tokens' secret"
		}
	}
	return privateKind(file, info)
}
