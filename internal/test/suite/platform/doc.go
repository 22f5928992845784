// Package platform runs the deployments in contrib/ in a guest, and the binaries for arm64 and Windows under
// emulation. It needs root, and the tools that contrib/README.md lists.
package platform
