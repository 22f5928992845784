// Package helpers runs the clients of all languages together under faults, with their helpers for locks, jobs
// and subscriptions.
package helpers
