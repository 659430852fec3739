package browser

import (
	"testing"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// A banner can appear between the moment at which a user aims and the tap.
func TestBannerMovesNothingInTheListOfChats(t *testing.T) {
	testenv.Long(t)
	alice, _ := friends(t)
	p := alice.open()
	p.find("button", "Bob")
	for _, width := range []int64{360, 1280} {
		p.resize(width, 740)
		fault := eval[string](p, `(() => {
			const places = () => JSON.stringify([...document.querySelectorAll('#sidebar button')].map((b) => b.getBoundingClientRect()));
			const before = places();
			const banner = Object.assign(document.createElement('p'), {className: 'banner account', textContent: 'Late news'});
			document.querySelector('#banners').append(banner);
			const after = places();
			const {x, y, width, height} = banner.getBoundingClientRect();
			const visible = document.elementFromPoint(x + width / 2, y + height / 2) === banner;
			banner.remove();
			if (!visible) return 'the banner is out of view';
			return before === after ? '' : 'the buttons moved';
		})()`)
		if fault != "" {
			t.Errorf("at %d pixels %s", width, fault)
		}
	}
}
