package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/starling-swarm/starling/internal/directory"
	"github.com/starling-swarm/starling/internal/text/plain"
)

// Short returns the first digits of an ID for tables, "-" for none.
func Short(id string) string {
	if id == "" {
		return "-"
	}
	return id[:min(8, len(id))]
}

// The methods below are used by the status page template.

func (s Status) Uptime() string {
	return (time.Duration(s.UptimeMS) * time.Millisecond).Round(time.Second).String()
}
func (s Status) Disk() string { return humanize.IBytes(s.DiskBytes) }
func (n NodeStatus) Short() string {
	return Short(n.ID)
}

// Title returns the node's name together with its short ID.
func (n NodeStatus) Title() string { return strings.TrimSpace(plain.Line(n.Name) + " " + n.Short()) }

// Condition returns the node's state in one word: its state in the directory, unless it does not answer.
func (n NodeStatus) Condition() string {
	if n.Reachable || n.State == stateName(directory.Dead) || n.State == stateName(directory.Removed) {
		return n.State
	}
	if n.Slow {
		return "slow"
	}
	return "unreachable"
}

func (n NodeStatus) Addrs() string {
	return strings.TrimSuffix(strings.Join(n.ClientAddrs, ", ")+", "+n.Web, ", ")
}
func (n NodeStatus) RoleList() string { return strings.Join(n.Roles, ", ") }
func (n NodeStatus) Disk() string     { return humanize.IBytes(n.DiskBytes) }
func (s SwarmStatus) Title() string {
	if s.ID == 0 {
		return "directory"
	}
	return fmt.Sprintf("swarm %d", s.ID)
}

// InviteOnly reports whether new users need an invitation.
func (s Status) InviteOnly() bool { return s.Limits["invite-only"] == 1 }

// Admission describes the users and how new ones enter.
func (s Status) Admission() string {
	users := fmt.Sprintf("%d users", s.Users)
	if s.Users == 1 {
		users = "1 user"
	}
	if s.InviteOnly() {
		return users + ", by invitation only"
	}
	return users + ", open to anyone who has the link"
}

// Backup describes the last backup and the schedule.
func (s Status) Backup() string {
	switch {
	case s.BackupsDaily:
		return s.backupAge() + "; scheduled daily"
	case s.BackupsOff:
		return s.backupAge() + "; reminders are off"
	}
	return s.backupAge()
}

func (s Status) backupAge() string {
	if s.BackupAgeMS == nil {
		return "no backup is recorded"
	}
	age := time.Duration(*s.BackupAgeMS) * time.Millisecond
	switch {
	case age < 2*time.Minute:
		return "last backup just now"
	case age < 2*time.Hour:
		return fmt.Sprintf("last backup %d minutes ago", age/time.Minute)
	case age < 48*time.Hour:
		return fmt.Sprintf("last backup %d hours ago", age/time.Hour)
	}
	return fmt.Sprintf("last backup %d days ago", age/(24*time.Hour))
}

// Free returns the free space on the node's disk, or "-".
func (n NodeStatus) Free() string {
	if n.FreeBytes == 0 {
		return "-"
	}
	return humanize.IBytes(n.FreeBytes)
}

// Progress describes the fetch of a snapshot, or returns "" if there is none.
func (r ReplicaStatus) Progress() string {
	text := humanize.IBytes(r.FetchedBytes) + " of " + humanize.IBytes(r.FetchTotalBytes)
	switch left := time.Duration(r.FetchLeftMS) * time.Millisecond; {
	case r.FetchTotalBytes == 0:
		return ""
	case r.FetchedBytes >= r.FetchTotalBytes:
		return text + ", verifying"
	case left == 0:
		return text
	case left > 10*time.Minute:
		return text + ", about " + strings.TrimSuffix(left.Round(time.Minute).String(), "0s") + " left"
	default:
		return text + ", about " + left.String() + " left"
	}
}

// move describes the progress of a swarm's replica move, or returns "" if there is none.
func (s *Status) move(w *SwarmStatus) string {
	switch {
	case w.Joining != "":
		text := w.Title() + ": " + s.NameOf(w.Joining) + " gets a copy"
		if w.Leaving != "" {
			text += ", to replace " + s.NameOf(w.Leaving)
		}
		i := slices.IndexFunc(w.Replicas, func(r ReplicaStatus) bool { return r.Node == w.Joining })
		switch r := w.Replicas[i]; {
		case r.Progress() != "":
			return text + "; " + r.Progress()
		case !r.Known:
			return text + "; not started yet"
		case r.Lag > 0 && r.Applied == 0:
			return text + "; waiting for the leader"
		case r.Lag > 0:
			return fmt.Sprintf("%s; %d of %d entries", text, r.Applied, r.Applied+r.Lag)
		}
		return text + "; it has caught up"
	case w.Leaving != "":
		return w.Title() + ": " + s.NameOf(w.Leaving) + " drops its replica once most of the others are known to be intact"
	}
	return ""
}

// Release returns the version of the node's program, or "-".
func (n NodeStatus) Release() string { return cmp.Or(plain.Line(n.Version), "-") }
