package conv

import (
	"reflect"
	"testing"

	"github.com/starling-swarm/starling/client/internal/core"
)

func TestTransactionAnnouncesEachConversationOnce(t *testing.T) {
	var c Conversations
	var got, want core.Effects
	for range 250 {
		c.ConversationChanged(&got, "a")
		c.ConversationChanged(&got, "b")
	}
	want.Emit(core.Event{Kind: core.EventConversation, Conversation: "a"}, core.Event{Kind: core.EventConversation, Conversation: "b"})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
