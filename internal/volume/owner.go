package volume

import "os"

// LocksOut returns the owner of path, and reports whether this process is root and that other user could not read the files that it
// would create in dir.
func LocksOut(path, dir string) (uid int, ok bool) {
	if os.Geteuid() != 0 {
		return 0, false
	}
	info, err := os.Stat(path)
	if err != nil {
		return 0, false
	}
	uid, _ = Owner(info)
	return uid, uid != 0 && !ownsNewFiles(dir, uid)
}

// ownsNewFiles reports whether dir gives its files to a user whoever makes them, as on FAT and many network shares.
func ownsNewFiles(dir string, uid int) bool {
	f, err := os.CreateTemp(dir, ".owner-")
	if err != nil {
		return false
	}
	defer os.Remove(f.Name())
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false
	}
	owner, _ := Owner(info)
	return owner == uid
}
