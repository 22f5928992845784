// Package sdk embeds the sources of the Python and TypeScript clients, for `syncsh generate` and
// for the release packages. Go programs use package client instead.
//
// The directories python and typescript are laid out like the packages. Building a package fills
// in its version and the classes of the built-in objects.
package sdk

import "embed"

// Sources holds the directories python and typescript. Their contents change between releases.
//
//go:embed python/METADATA python/README.md python/syncsh/py.typed python/syncsh/*.py python/syncsh/_runtime/*.py
//go:embed typescript/*.json typescript/cjs/package.json typescript/README.md typescript/src/*.ts
var Sources embed.FS
