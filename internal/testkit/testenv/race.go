//go:build race

package testenv

// slowed is whether the race detector makes every computation several times as long.
const slowed = true
