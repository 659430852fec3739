package browser

import (
	"path/filepath"
	"testing"

	"github.com/chromedp/cdproto/emulation"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func mediaSample(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join("..", "..", "internal", "media", "testdata", name))
	must(t, err)
	return path
}

func TestOpenAppFollowsAChangeOfZone(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.press("Bob")
	bob.run("send", alice.id, "what time is it?")
	p.sees("what time is it?")
	const clock = `[...document.querySelectorAll('#rows [data-form="clock"]')].pop()`
	// Each is on another day than UTC for half of the time.
	for _, zone := range []string{"Pacific/Kiritimati", "Pacific/Pago_Pago"} {
		call(p, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone})
		p.settle()
		p.until(clock + `.textContent === new Intl.DateTimeFormat('en', {timeStyle: 'short', timeZone: '` + zone + `'})
			.format(Number(` + clock + `.dataset.time))`)
		p.sees("Today")
	}
}

func TestPicturesKeepTheirTurnAndTheirMotion(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.press("Bob")
	const upright = `[...document.querySelectorAll('#rows .picture img')].filter((img) =>
		img.currentSrc.includes('/file/') && img.naturalHeight === 2 * img.naturalWidth && img.naturalWidth > 0).length`
	bob.run("send", alice.id, "-f", mediaSample(t, "turned.webp"))
	p.until(upright + ` === 1`)
	p.press("Attach", "Attach files")
	p.attach(mediaSample(t, "turned.webp"), mediaSample(t, "animated.avif"))
	p.until(`document.querySelectorAll('.staged').length === 2`)
	p.say("both")
	bob.eventually("animated.avif", "log", "Alice")
	p.until(upright + ` === 2`)
	p.screen("turned")
}

func TestVoiceMessageCanBeSavedWhereItCannotBePlayed(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	p := alice.open()
	p.press("Bob")
	bob.run("send", alice.id, "-f", mediaSample(t, "opus.ogg"), "--voice")
	p.find("button", "Play voice message")
	p.seesNo("cannot play voice messages")
	eval[bool](p, `import('/static/player.js').then(({noteFormats}) => {
		HTMLMediaElement.prototype.canPlayType = () => '';
		noteFormats();
		return true;
	})`)
	p.sees("This browser cannot play voice messages")
	p.screen("no-ogg")
	if got := p.download("Save"); len(got) < 4 || string(got[:4]) != "OggS" {
		t.Errorf("saved %d bytes, want an Ogg file", len(got))
	}
}
