package browser

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// large returns a user with 100,000 messages in 500 conversations, whose cluster is gone.
func large(t testing.TB) *user {
	t.Helper()
	needBrowser(t)
	u := newDevice(t)
	out, err := exec.Command("go", "test", "../../client", "-count=1", "-run", "^TestLargeProfile$",
		"-large-profile",
		filepath.Join(u.home, "profiles", "default")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return u
}

// helpers are functions for the page: when waits for a condition and the next frame.
const helpers = `window.when = (holds) => new Promise(function check(done) {
	holds() ? requestAnimationFrame(() => done(performance.now())) : setTimeout(check, 1, done);
}); window.$ = (selector) => document.querySelector(selector); true`

func TestThreadIsBoundedAndNeverJumps(t *testing.T) {
	testenv.Long(t)
	alice, bob := friends(t)
	bob.start("daemon", "run", "--json").next(t)
	for i := range 260 {
		bob.run("send", alice.id, fmt.Sprint("message ", i), "--wait", "queued")
	}
	alice.eventually("message 259", "log", bob.id, "-n", "1")
	alice.run("read", bob.id)
	p := alice.open()
	p.press("Bob")
	p.sees("message 259")
	eval[bool](p, helpers)
	// mark scrolls, and remembers the first message in view. still checks that it has not moved since.
	mark := func(to string) {
		eval[bool](p, `$('#scroller').scrollTop = `+to+`;
			window.row = [...document.querySelectorAll('.msg')].find((m) => m.getBoundingClientRect().top > 70);
			window.was = row.getBoundingClientRect().top; window.first = $('.msg').dataset.seq; true`)
	}
	still := func(what string) {
		t.Helper()
		p.settle()
		if moved := eval[float64](p, `row.isConnected ? row.getBoundingClientRect().top - was : 9999`); moved < -1 || moved > 1 {
			t.Errorf("%s: the thread moved by %v px", what, moved)
		}
		if n := eval[int](p, `$('#rows').children.length`); n > 300 {
			t.Errorf("%s: %d rows", what, n)
		}
	}
	for range 2 {
		mark("100")
		p.until(`$('.msg').dataset.seq !== first`)
		still("older messages")
	}
	mark("$('#scroller').scrollTop")
	above := eval[string](p, `row.previousElementSibling.previousElementSibling.previousElementSibling.dataset.message`)
	alice.run("delete", above)
	p.until(`!$('[data-message="` + above + `"]')`)
	still("a deleted message")
	bob.run("send", alice.id, "newest", "-f", picture(t, "p.png", 600, 400))
	p.until(`$('#to-end').textContent === '1'`)
	still("a new picture")
	p.screen("scrolled")
	p.press("Go to the newest message")
	p.until(`$('.picture img')?.naturalWidth === 600 && $('#to-end').hidden`)

	p.fill("Search", "17")
	p.sees("message 117")
	p.keys(kb.ArrowDown + kb.End)
	p.keys(kb.Enter) // the oldest hit
	p.until(`[...document.querySelectorAll('.text')].some((m) => m.textContent === 'message 17' &&
		m.getBoundingClientRect().top > 60 && m.getBoundingClientRect().bottom < innerHeight)`)
}

// BenchmarkLargeProfile reports median times until the next frame, and the client's peak memory.
func BenchmarkLargeProfile(b *testing.B) {
	server, url := large(b).serve()
	p := newBrowser(b).open(url)
	p.until(`document.querySelector('.row')`)
	times := map[string][]float64{}
	measure := func(name, script string) { times[name] = append(times[name], eval[float64](p, script)) }
	for i := 0; b.Loop(); i++ {
		p.do(chromedp.Reload())
		eval[bool](p, helpers)
		measure("open-ms", `when(() => $('.row'))`)
		for row := range 5 {
			measure("switch-ms", fmt.Sprintf(`(async () => {
				const row = document.querySelectorAll('.row[data-peer]')[%d], before = $('#rows').lastChild;
				const began = performance.now();
				row.click();
				return await when(() => $('#rows').lastChild !== before) - began;
			})()`, 1+(5*i+row)%30))
			p.settle()
		}
		measure("send-ms", fmt.Sprintf(`(async () => {
			await new Promise((done) => setTimeout(done, 300));
			const began = performance.now();
			$('#text').value = 'measured %d';
			$('[data-local=send]').click();
			return await when(() => $('#rows').lastChild.textContent.includes('measured %[1]d')) - began;
		})()`, i))
	}
	for name, all := range times {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2], name)
	}
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", server.Process.Pid))
	if peak := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status); peak != nil {
		kB, _ := strconv.Atoi(string(peak[1]))
		b.ReportMetric(float64(kB)/1000, "peak-MB")
	}
}
