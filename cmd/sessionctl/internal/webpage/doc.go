// Package webpage reads what a web page says of itself, for the preview that a sender adds to a link.
//
// The site learns the address of this machine, so nobody is to call it unless the user wants previews. A text
// may have come from somebody else: pages of this machine and of the network around it are refused, also
// behind a name or a redirection, and everything that is read is bounded.
package webpage
