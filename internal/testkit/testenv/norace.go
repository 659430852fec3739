//go:build !race

package testenv

const slowed = false
