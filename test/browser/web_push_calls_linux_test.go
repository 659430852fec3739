package browser

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func TestNotificationOfAClosedAppLeadsToTheCall(t *testing.T) {
	testenv.Long(t)
	if !isolated(t) {
		return
	}
	_, long := endless(t)
	f, p, bob := newAlice(t)
	f.acceptOffer(p)
	f.knows("Bob", true)
	f.closeApp(p)

	// call returns functions that cancel the call, and that read what its command has printed.
	call := func() (stop func(), progress func() string) {
		said, err := os.CreateTemp(t.TempDir(), "")
		must(t, err)
		defer said.Close()
		cmd := bob.command("call", "start", "Alice", "--in", long)
		cmd.Stderr = said
		must(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Process.Kill() })
		return func() {
				must(t, cmd.Process.Signal(os.Interrupt))
				_ = cmd.Wait()
			}, func() string {
				text, _ := os.ReadFile(said.Name())
				return string(text)
			}
	}
	stop, progress := call()
	f.deliver("Bob: Incoming or missed call")
	time.Sleep(2 * time.Second)
	if got := progress(); !strings.Contains(got, "calling") || strings.Contains(got, "it rings") {
		t.Errorf("while the app is closed, the caller sees %q, want that it is calling", got)
	}
	f.tapNotification("Bob")
	p = f.openApp()
	p.awaits("Incoming voice call")
	if !poll(func() bool { return strings.Contains(progress(), "it rings") }) {
		t.Errorf("the caller sees %q, want that it rings", progress())
	}
	p.press("Answer")
	p.connected()
	stop()
	p.sees("Incoming voice call, 0:")
	f.shows()
	f.closeApp(p)

	stop, _ = call()
	f.deliver("Bob: Incoming or missed call")
	stop()
	f.tapNotification("Bob")
	p = f.openApp()
	p.awaits("Missed voice call")
	answer, _ := bob.talk(long, "answer", "--wait", "1m")
	p.press("Call back")
	p.connected()
	p.press("Hang up")
	answer.endsWith(t, "hung_up")
}
