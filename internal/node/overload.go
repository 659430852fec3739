package node

import "strings"

// relayProblems describes a full line, and the limits at which clients are refused.
func (p *parts) relayProblems() (out []string) {
	if p.router.LineFull() {
		out = append(out, "its line is full, so messages are late and new circuits wait: if that lasts, "+
			"give it a faster line, or add nodes")
	}
	for _, name := range p.router.LimitsReached() {
		setting := strings.Replace(name, "-user", "-connection", 1) // a user's limits are multiples of those
		out = append(out, "clients are refused at the limit "+name+": raise it with `swarmd limit set "+setting+"=N`")
	}
	return out
}
