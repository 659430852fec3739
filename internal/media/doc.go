// Package media reads the properties of pictures and sounds, and strips metadata from pictures: location,
// time, camera, comments and trailing data.
//
// The package is pure. All input is untrusted: sizes are checked before allocation, and every parser has a
// fuzz target.
package media
