package browser

import (
	"strings"
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestGeneratedTextsLeaveThePageUsable(t *testing.T) {
	testenv.Long(t)
	needBrowser(t)
	const endsInAScheme = "see www.example.com/go?redirect_to=https://"
	alice, bob := friends(t)
	newUser(t, "Stranger").run("send", alice.id, endsInAScheme)
	p := alice.open()
	p.press("Bob")
	for _, text := range testenv.Texts(t, 15) {
		sending := bob.command("send", alice.id, "-")
		sending.Stdin = strings.NewReader("a " + strings.ReplaceAll(text, "\x00", ""))
		must(t, sending.Run())
	}
	bob.run("send", alice.id, endsInAScheme)
	p.menuOf(endsInAScheme)
	p.press("Delete…")
	p.screen("generated-texts")
	p.press("Delete for me")
	p.seesNo(endsInAScheme)
	p.seesNo("cannot show")
	p.press("Message requests", "Stranger")
	p.sees("write to you?", endsInAScheme)
}
