// Package version names the release that a program was built from.
package version

// Number is the version of this source. It is written here, not derived from git, so that every build has it and the web
// app's files depend on the source alone. The commit of a release drops "-dev". deploy/package.sh can set another number
// for the installed programs, with the linker.
var Number = "0.8.0-dev"
