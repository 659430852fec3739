// Package terminal handles a command's interaction with its user: results, warnings, progress, prompts,
// passwords and the recovery phrase. It adapts each to terminals, pipes and JSON output.
package terminal
