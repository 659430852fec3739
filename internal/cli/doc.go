// Package cli holds the command-line conventions that swarmd and sessionctl share: exit codes, the format of
// errors, versioned JSON documents and how a cobra command tree is run.
//
// A command may return any error. [Main] converts it to an [Error] with a code, suggested commands and an
// exit code, and prints it on stderr as text or, with --json, as one document of kind "error". Results go to
// stdout. The package never exits the process: main calls os.Exit(cli.Main(...)).
package cli
