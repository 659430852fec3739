// Package archtest enforces the rules of ARCHITECTURE.md as tests: allowed imports, pure packages, and where
// generated types may appear. Each failure states the reason for its rule.
package archtest
