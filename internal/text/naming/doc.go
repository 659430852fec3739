// Package naming validates the names of people, groups and devices, and resolves typed names.
//
// Names chosen by the user must pass Check; names chosen by others go through Clean before they are stored or
// shown. Both follow RFC 8266 for nicknames, which allows visible characters only. All kinds of names have
// the same rules, because they are typed and printed in the same places.
//
// Find resolves a name. A name chosen by someone else never takes precedence over one that the user chose.
//
// The package is pure.
package naming
