package cli

import (
	"strings"

	"filippo.io/age"
)

// ParseRecipients parses age public keys, one on each line.
func ParseRecipients(lines ...string) ([]age.Recipient, error) {
	//lint:ignore SA1019 The keys are the user's own, and many are not post-quantum.
	return age.ParseRecipients(strings.NewReader(strings.Join(lines, "\n")))
}

// SpareIdentity returns a new key that can share a file with r. age does not mix post-quantum keys with others.
func SpareIdentity(r age.Recipient) (age.Identity, age.Recipient, error) {
	if _, ok := r.(*age.HybridRecipient); ok {
		id, err := age.GenerateHybridIdentity()
		if err != nil {
			return nil, nil, err
		}
		return id, id.Recipient(), nil
	}
	//lint:ignore SA1019 It is as strong as the user's key.
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, nil, err
	}
	return id, id.Recipient(), nil
}
