// Package replicate tests copies in PostgreSQL.
package replicate
