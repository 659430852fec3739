package turnbridge

import (
	"bytes"
	"net/netip"

	"github.com/pion/stun/v4"

	"github.com/starling-swarm/starling/internal/calling/callwire"
)

// A browser that restarts ICE needs new credentials on both sides. The peer need not know: the tunnel has not
// changed, and has its own signs of life. So from the first restart on, the bridge answers the connectivity checks
// of both sides itself, and passes only media.

func (b *Bridge) standsIn() bool { return b.setup.Browser.Remote != callwire.Credentials{} }

// isCheck tells STUN from DTLS and SRTP (RFC 7983).
func isCheck(packet []byte) bool { return len(packet) > 0 && packet[0] <= 3 }

// bridgeTieBreaker marks the checks of a bridge. Another bridge answers them without a check of its own, which would
// start an endless exchange.
var bridgeTieBreaker = make([]byte, 8)

// answerCheck returns the response to an agent's connectivity check. An agent that is not connected yet also waits for
// a check from the other side and, if that side controls, for its nomination; checkBack adds that.
func answerCheck(packet []byte, agent callwire.Agent, from netip.AddrPort, checkBack bool) (replies [][]byte) {
	request, integrity := new(stun.Message), stun.NewShortTermIntegrity(agent.Remote.Password)
	if stun.Decode(packet, request) != nil || request.Type != stun.BindingRequest || integrity.Check(request) != nil {
		return nil
	}
	replies = append(replies, build(stun.NewTransactionIDSetter(request.TransactionID), stun.BindingSuccess,
		addressAttribute{stun.AttrXORMappedAddress, from}, integrity, stun.Fingerprint))

	agentsRole, ownRole := stun.AttrICEControlling, stun.AttrICEControlled
	if request.Contains(stun.AttrICEControlled) {
		agentsRole, ownRole = ownRole, agentsRole
	}
	tieBreaker, _ := request.Get(agentsRole)
	if !checkBack || agent.Own == (callwire.Credentials{}) || bytes.Equal(tieBreaker, bridgeTieBreaker) {
		return replies
	}
	check := []stun.Setter{stun.TransactionID, stun.BindingRequest,
		stun.NewUsername(agent.Own.User + ":" + agent.Remote.User),
		stun.RawAttribute{Type: stun.AttrPriority, Value: []byte{0x7e, 0xff, 0xff, 0xff}},
		stun.RawAttribute{Type: ownRole, Value: bridgeTieBreaker}}
	if ownRole == stun.AttrICEControlling {
		check = append(check, stun.RawAttribute{Type: stun.AttrUseCandidate})
	}
	return append(replies, build(append(check, stun.NewShortTermIntegrity(agent.Own.Password), stun.Fingerprint)...))
}
