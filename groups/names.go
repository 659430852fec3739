package groups

import "github.com/starling-swarm/starling/internal/ident"

// Generation numbers the versions of a group's keys. The alias lets programs outside this module name the type.
type Generation = ident.GroupGeneration
