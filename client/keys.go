package client

import "github.com/starling-swarm/starling/client/internal/store"

// The package's keys in the store's table meta.
const (
	// metaNewHost is the first node of the last link with another root key that the user has accepted.
	metaNewHost = store.BytesKey("new_host")
	// metaForgotten is when the old records of messages were last deleted.
	metaForgotten = store.TimeKey("forgotten_at")
	// metaAckedAhead holds the events after a consumer's position that it has acknowledged alone, by its name in hexadecimal.
	metaAckedAhead = store.Prefix[store.JSONKey[[]int64]]("acked_ahead.")
	// metaPreference holds the preferences that programs store, by name.
	metaPreference = store.Prefix[store.BytesKey]("preference.")
	// metaAccepted marks each user's invitation that was accepted on this device, by the ID of its key.
	metaAccepted = store.Prefix[store.BytesKey]("accepted_")
	// metaUnfinished holds each invitation that is being made, by the ID of its key.
	metaUnfinished = store.Prefix[store.JSONKey[invitationRecord]]("inviting/")
	// metaAnswered is the generation of each contact's last recovery that was answered with this account's picture.
	metaAnswered = store.Prefix[store.NumberKey]("answered_recovery/")
	// metaInvited counts the contacts that were made with each token, in hex.
	metaInvited = store.Prefix[store.NumberKey]("invited_")
	// metaInvitationsDoubted is set after a restore, until the cluster has been asked about the account's invitations.
	metaInvitationsDoubted = store.FlagKey("invitations_doubted")
	// metaInvitationsChecked is when the cluster was last asked about them.
	metaInvitationsChecked = store.TimeKey("invitations_checked")
	// metaCopy holds each temporary copy of a file, by the name of its directory.
	metaCopy = store.Prefix[store.JSONKey[temporaryCopy]]("copy/")
	// metaGreeting holds the token with which each account has accepted an invitation to groups, until it is judged.
	metaGreeting = store.Prefix[store.JSONKey[greeting]]("greeting/")
	// metaDisclosure holds the answer to a steward's invitation until nodes have confirmed that it is one.
	metaDisclosure = store.JSONKey[disclosure]("disclosure")
	// metaGroupLink marks each group link of an accepted invitation that is not used yet.
	metaGroupLink = store.Prefix[store.BytesKey]("invited_to_")
)
