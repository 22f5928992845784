// Package bench has the measurements of real processes that BENCHMARKS.md reports.
package bench
