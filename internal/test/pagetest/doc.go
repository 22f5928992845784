// Package pagetest runs the commands of a page of the manual verbatim, and compares their output with the page.
// It serves the packages in internal/test/suite, and its paths are relative to those.
package pagetest
