//go:build !unix

package picture

import "time"

// ask returns no response; on these systems only the environment identifies a terminal.
func ask(string, time.Duration) string { return "" }
