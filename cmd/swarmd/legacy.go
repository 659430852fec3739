package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/directory"
)

// earlierClients is the caveat of revoking the first key.
const earlierClients = "Clients of release 0.4 and earlier keep trusting the cluster's first admin key: ask their " +
	"users to upgrade."

// warnOfEarlierClients warns if the key is about to sign a signer set that earlier clients refuse. set may be nil.
func (v *orderVerb) warnOfEarlierClients(cmd *cobra.Command, set *directory.SignerSet, key directory.HexKey) {
	if set == nil || !set.ByAdmin() {
		return
	}
	if _, keys, err := v.a.adminKeys(cmd.Context(), v.t); err == nil && keys.FirstKey != key {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+needUpgrade)
	}
}

// needUpgrade is the consequence of appointing signers with a later key.
const needUpgrade = "clients of release 0.4 and earlier accept this step only from the cluster's first admin key, " +
	"and stop working until they are upgraded"
