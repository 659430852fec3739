package admission

import "golang.org/x/crypto/cryptobyte"

// The records of a roster's lists, in each version of its format.

func (u *User) append(b *cryptobyte.Builder, version uint8) {
	b.AddBytes(u.Key[:])
	b.AddBytes(u.Via[:])
	b.AddBytes(u.InvitedBy[:])
	b.AddUint64(uint64(u.JoinedAt))
	b.AddUint64(uint64(u.RevokedAt))
	appendText(b, u.Label)
	appendText(b, u.Reason)
	if version >= devicesVersion {
		b.AddBytes(u.Keeper[:])
		b.AddUint64(uint64(u.ListedAt))
		b.AddUint64(uint64(u.RetiredAt))
	}
	if version >= invitersVersion {
		appendFlag(b, u.CanInvite)
		b.AddUint64(uint64(u.SetAt))
	}
	if version >= stewardsVersion {
		appendFlag(b, u.Steward)
		appendFlag(b, u.Undoable)
	}
}

func (u *User) read(in *cryptobyte.String, version uint8) bool {
	ok := in.CopyBytes(u.Key[:]) && in.CopyBytes(u.Via[:]) && in.CopyBytes(u.InvitedBy[:]) &&
		readTime(in, &u.JoinedAt) && readTime(in, &u.RevokedAt) && readText(in, &u.Label) && readText(in, &u.Reason)
	if version >= devicesVersion {
		ok = ok && in.CopyBytes(u.Keeper[:]) && readTime(in, &u.ListedAt) && readTime(in, &u.RetiredAt)
	}
	if version >= invitersVersion {
		ok = ok && readFlag(in, &u.CanInvite) && readTime(in, &u.SetAt)
	}
	if version >= stewardsVersion {
		ok = ok && readFlag(in, &u.Steward) && readFlag(in, &u.Undoable)
	}
	return ok
}

func (i *Invitation) append(b *cryptobyte.Builder, version uint8) {
	b.AddBytes(i.Key[:])
	b.AddBytes(i.By[:])
	b.AddUint64(uint64(i.CreatedAt))
	b.AddUint64(uint64(i.Until))
	b.AddUint16(i.Uses)
	b.AddUint16(i.Used)
	appendFlag(b, i.Withdrawn)
	appendText(b, i.Label)
	if version >= invitersVersion {
		appendFlag(b, i.CanInvite)
	}
	if version >= stewardsVersion {
		appendFlag(b, i.Steward)
		b.AddBytes(i.Commitment[:])
	}
	if version >= adminsVersion {
		b.AddBytes(i.Admin[:])
	}
}

func (i *Invitation) read(in *cryptobyte.String, version uint8) bool {
	return in.CopyBytes(i.Key[:]) && in.CopyBytes(i.By[:]) && readTime(in, &i.CreatedAt) &&
		readTime(in, &i.Until) && in.ReadUint16(&i.Uses) && in.ReadUint16(&i.Used) &&
		readFlag(in, &i.Withdrawn) && readText(in, &i.Label) &&
		(version < invitersVersion || readFlag(in, &i.CanInvite)) &&
		(version < stewardsVersion || readFlag(in, &i.Steward) && in.CopyBytes(i.Commitment[:])) &&
		(version < adminsVersion || in.CopyBytes(i.Admin[:]))
}

func (o *Order) append(b *cryptobyte.Builder, _ uint8) {
	b.AddBytes(o.Key[:])
	b.AddUint8(uint8(o.Verb))
	b.AddBytes(o.Steward[:])
	b.AddBytes(o.User[:])
	b.AddUint64(uint64(o.At))
	appendFlag(b, o.Reversed)
}

func (o *Order) read(in *cryptobyte.String, _ uint8) bool {
	return in.CopyBytes(o.Key[:]) && in.ReadUint8((*uint8)(&o.Verb)) && o.Verb >= Remove && o.Verb <= Forbid &&
		in.CopyBytes(o.Steward[:]) && in.CopyBytes(o.User[:]) && readTime(in, &o.At) && readFlag(in, &o.Reversed)
}

func (g *guest) append(b *cryptobyte.Builder, _ uint8) {
	b.AddBytes(g.key[:])
	b.AddBytes(g.of[:])
	b.AddUint64(uint64(g.until))
}

func (g *guest) read(in *cryptobyte.String, _ uint8) bool {
	return in.CopyBytes(g.key[:]) && in.CopyBytes(g.of[:]) && readTime(in, &g.until)
}

func (d *deviceKey) append(b *cryptobyte.Builder, _ uint8) {
	b.AddBytes(d.key[:])
	b.AddBytes(d.of[:])
}

func (d *deviceKey) read(in *cryptobyte.String, _ uint8) bool {
	return in.CopyBytes(d.key[:]) && in.CopyBytes(d.of[:])
}

func appendText(b *cryptobyte.Builder, s string) {
	b.AddUint16(uint16(len(s)))
	b.AddBytes([]byte(s))
}

func appendFlag(b *cryptobyte.Builder, set bool) {
	if set {
		b.AddUint8(1)
	} else {
		b.AddUint8(0)
	}
}

func readFlag(in *cryptobyte.String, set *bool) bool {
	var b uint8
	ok := in.ReadUint8(&b) && b <= 1
	*set = b == 1
	return ok
}
