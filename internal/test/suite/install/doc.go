// Package install tests the packages, and each way to install or embed syncsh.
package install
