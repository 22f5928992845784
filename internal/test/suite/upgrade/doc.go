// Package upgrade upgrades the clusters, applications and Go programs of earlier releases.
package upgrade
