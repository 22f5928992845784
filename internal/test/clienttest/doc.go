// Package clienttest runs what talks to a test cluster: generated Python and TypeScript clients, gateways, proxies
// and pages in a browser. It serves the packages in internal/test/suite, and its paths are relative to those.
package clienttest
