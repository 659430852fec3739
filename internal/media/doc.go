// Package media reads the properties of pictures, videos and sounds, and strips their metadata (location,
// time, camera, comments and trailing data) without encoding them again.
//
// Clean rewrites a picture in memory. Scrub handles containers, which can be large and refer to their contents
// by offset: it overwrites metadata as the file is read.
//
// The package is pure. All input is untrusted: sizes are checked before allocation, and every parser has a
// fuzz target.
package media
