// Package browser tests pages and the console in three browser engines, and the gateway with login providers.
package browser
