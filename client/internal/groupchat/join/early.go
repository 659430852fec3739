package join

import (
	"github.com/starling-swarm/starling/client/internal/groupchat/member"
)

// An invited account subscribes while its join commit is in flight, which saves a round trip before the first
// message. What arrives is applied only once the account is a member.

// followEarly starts the subscription that the account will have if its join succeeds. The function that it
// returns ends it, unless it has become the member's subscription.
func (w *Worker) followEarly(k *joinAttempt) (stop func()) {
	if !k.in.Bound || k.invited == nil || uint64(len(k.log)) < k.in.HeadIndex || k.in.HeadIndex == 0 {
		return func() {}
	}
	w.SetEarly(&member.Subscription{Namespaces: member.Namespaces, Key: k.in.ReadKey(), Cursor: k.log[k.in.HeadIndex-1].Seq,
		Early: true})
	return func() { w.SetEarly(nil) }
}
