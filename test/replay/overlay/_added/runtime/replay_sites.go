package runtime

import "internal/stringslite"

// A replaySite is a call stack at which goroutines use a lock or a channel.
type replaySite struct {
	key       uint64 // a hash of the stack; 0 if the slot is free
	visits    uint64
	inProduct bool
}

// replaySites is a hash table with linear probing. A map would allocate, and use the code that calls replayPoint.
var replaySites struct {
	used  int
	slots [1 << 18]replaySite
}

// replaySiteOf returns the site of a stack, whose innermost frame comes first.
func replaySiteOf(stack []uintptr) *replaySite {
	key := uint64(1)
	for _, pc := range stack {
		key = replayMix(key + uint64(pc))
	}
	for i := key; ; i++ {
		site := &replaySites.slots[i%uint64(len(replaySites.slots))]
		if site.key == key {
			return site
		}
		if site.key == 0 {
			replaySites.used++
			if replaySites.used == len(replaySites.slots) {
				throw("replay: too many call stacks")
			}
			site.key = key
			site.inProduct = replayInProduct(stack[0])
			return site
		}
	}
}

// replayInProduct reports whether the settings allow upsets in the function that contains pc.
func replayInProduct(pc uintptr) bool {
	function := findfunc(pc)
	if !function.valid() {
		return false
	}
	file, _ := funcline(function, function.entry())
	if !stringslite.HasPrefix(file, replaySettings.product) {
		return false
	}
	for rest := replaySettings.ignored; rest != ""; {
		var part string
		part, rest, _ = stringslite.Cut(rest, ",")
		if stringslite.Index(file, part) >= 0 {
			return false
		}
	}
	return true
}
