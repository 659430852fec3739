package process

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// systemZone is the name that package time gives to the system's zone, and systemZoneFile its file on Unix.
const systemZone = "Local"

var systemZoneFile = "/etc/localtime"

// CurrentZone returns zone, or the system's zone as it is now if zone is that. Package time reads it only once, but a laptop
// travels while a program runs.
func CurrentZone(zone *time.Location) *time.Location {
	if zone.String() != systemZone {
		return zone
	}
	if current, err := readZone(systemZone, systemZoneFile); err == nil {
		return current
	}
	return zone
}

// LoadZone returns the zone that has a name and a present offset in another process on this machine. If it finds none, the zone
// has the fixed offset.
func LoadZone(name string, offset int) *time.Location {
	zone, err := readZone(name, name)
	if err != nil {
		zone, err = time.LoadLocation(name)
	}
	if name == systemZone {
		if current, err := readZone(name, systemZoneFile); err == nil {
			zone = current
		}
	}
	if err == nil {
		if _, has := time.Now().In(zone).Zone(); has == offset {
			return zone
		}
	}
	return time.FixedZone("", offset)
}

const maxZoneFile = 1 << 20

func readZone(name, path string) (*time.Location, error) {
	if info, err := os.Stat(path); err != nil || !filepath.IsAbs(path) || !info.Mode().IsRegular() || info.Size() > maxZoneFile {
		return nil, fs.ErrNotExist
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return time.LoadLocationFromTZData(name, data)
}

// CheckZone returns an error if the user's zone cannot be read, in which case package time silently uses UTC. tz is the value of
// the variable TZ.
func CheckZone(tz string) error {
	name := strings.TrimPrefix(tz, ":")
	if runtime.GOOS == "windows" || name == "UTC0" {
		return nil
	}
	if name == "" {
		_, missing := os.Lstat(systemZoneFile)
		if _, err := readZone(systemZone, systemZoneFile); err != nil && missing == nil {
			return fmt.Errorf("the time zone in %s cannot be read", systemZoneFile)
		}
		return nil
	}
	if _, err := readZone(name, name); err == nil {
		return nil
	}
	if _, err := time.LoadLocation(name); err != nil {
		return fmt.Errorf("the time zone TZ=%q is unknown", tz)
	}
	return nil
}
