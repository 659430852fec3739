// Package webpage fetches the title, description and picture of a web page for a link preview.
//
// The site learns this machine's IP address, so call it only if the user has enabled previews. Links are
// untrusted: loopback and private addresses are refused, even behind a name or a redirect, and all sizes are
// limited.
package webpage
