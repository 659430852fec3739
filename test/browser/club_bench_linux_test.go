package browser

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
)

// threadTime is like that of an engine.
func (b *browser) threadTime(names string) (seconds float64) {
	pattern := regexp.MustCompile(`\((?:` + names + `)\) (?:\S+ ){11}(\d+) (\d+)`)
	processes, _ := filepath.Glob("/proc/[0-9]*") // the patterns are valid
	for _, dir := range processes {
		if command, _ := os.ReadFile(dir + "/cmdline"); !bytes.Contains(command, []byte(b.profile)) {
			continue
		}
		threads, _ := filepath.Glob(dir + "/task/*/stat")
		for _, path := range threads {
			stat, _ := os.ReadFile(path) // the thread may have ended
			if found := pattern.FindSubmatch(stat); found != nil {
				seconds += secondsOf(string(found[1]), string(found[2]))
			}
		}
	}
	return seconds
}

// watchArrival records, in seconds since the list of chats appeared, when a history has reached each stage. It opens the
// club's chat as soon as that is listed.
const watchArrival = `window.arrival = {counts: 0, stall: 0}; {
	let began = 0, opened = false, count = 0, moved = 0;
	setInterval(() => {
		if (!document.body || document.body.dataset.screen !== 'main') return;
		began ||= performance.now();
		const now = (performance.now() - began) / 1000, rows = document.querySelector('#rows');
		const chat = document.querySelector('#list .row[data-peer^="03"]');
		if (chat && !opened) chat.click(), opened = true;
		const progress = document.querySelector('.history progress'), label = progress?.ariaLabel;
		if (rows.textContent.includes('Is that still the code?')) arrival.newest ??= now;
		const names = [...document.querySelectorAll('#rows .author, #list .name')];
		if (arrival.newest && !names.some((name) => /^05[0-9a-f]{6}/.test(name.textContent))) arrival.names ??= now;
		if (count && label !== 'Messages') arrival.messages ??= now;
		if (count && !progress) arrival.files ??= now;
		if (arrival.messages) return;
		arrival.stall = Math.max(arrival.stall, now - moved);
		if (label === 'Messages' && progress.value !== count) [count, moved] = [progress.value, now], arrival.counts++;
	}, 50);
}`

// watchEdge records the frames in which the thread has an end of its window in view, the requests for another window,
// and the updates that move the first visible message.
const watchEdge = `window.edge = {hits: 0, seconds: 0, rows: 0, jumps: 0, waits: []}; {
	const scroller = document.querySelector('#scroller'), rows = document.querySelector('#rows');
	let last = performance.now(), was = false, asked = new Map();
	requestAnimationFrame(function frame(now) {
		const is = scroller.scrollTop < 10 && rows.firstChild.matches('.more') ||
			scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < 10 && rows.lastChild.matches('.more');
		if (is && !was) edge.hits++;
		if (was) edge.seconds += (now - last) / 1000;
		edge.rows = Math.max(edge.rows, rows.children.length);
		[last, was] = [now, is];
		requestAnimationFrame(frame);
	});
	const post = MessagePort.prototype.postMessage;
	MessagePort.prototype.postMessage = function(data, ...rest) {
		if (String(data).includes('"do":"scroll"')) asked.set(JSON.parse(data).n, performance.now());
		return post.call(this, data, ...rest);
	};
	import('/static/socket.js').then(({on}) => {
		let row, top;
		on('done', ({n}) => asked.has(n) && edge.waits.push(performance.now() - asked.get(n)));
		on('patching', () => {
			row = [...rows.querySelectorAll('.msg')].find((m) => m.offsetTop + m.offsetHeight > scroller.scrollTop);
			top = row.getBoundingClientRect().top;
		});
		on('patched', () => edge.jumps += !row.isConnected || Math.abs(row.getBoundingClientRect().top - top) > 1);
	});
}; true`

// BenchmarkClubOnAPhone links a phone to the club's admin, and scrolls through the history. The program runs without the
// optimizing compiler, as during a first start. Pass -benchtime 1x.
func BenchmarkClubOnAPhone(b *testing.B) {
	c := newClub(b)
	if !*webMode {
		c.serveApp()
	}
	phone := newPhone(b, android)
	phone.script = watchArrival
	p := c.linkTo(func(link string) *page {
		p := phone.open(link)
		p.resize(360, 740)
		return p
	})
	for _, stage := range []string{"names", "messages", "files"} {
		for began := time.Now(); !eval[bool](p, "'"+stage+"' in arrival"); time.Sleep(200 * time.Millisecond) {
			if time.Since(began) > 10*patience {
				p.fail("the %s do not arrive", stage)
			}
		}
		b.ReportMetric(phone.threadTime(workerThreads), "link-"+stage+"-worker-s")
	}
	for name, value := range eval[map[string]float64](p, "arrival") {
		if name != "counts" {
			name += "-s"
		}
		b.ReportMetric(value, "link-"+name)
	}

	for used := -1.0; phone.threadTime(workerThreads)-used > 0.2; time.Sleep(3 * time.Second) { // it indexes the texts
		used = phone.threadTime(workerThreads)
	}
	p.press("No, thanks")
	p.shot("club-phone")
	eval[bool](p, watchEdge)
	call(p, emulation.SetCPUThrottlingRate, emulation.SetCPUThrottlingRateParams{Rate: 2})
	used := phone.threadTime(workerThreads)
	began := time.Now()
	for i := range 60 { // 40 swipes into the past, and 20 back
		from, distance := 120.0, 1500.0
		if i >= 40 {
			from, distance = 600, -distance
		}
		call(p, input.SynthesizeScrollGesture, input.SynthesizeScrollGestureParams{X: 180, Y: from, YDistance: distance,
			Speed: 4000, GestureSourceType: "mouse"})
	}
	b.ReportMetric(time.Since(began).Seconds(), "scroll-s")
	p.settle()
	edge := eval[struct {
		Hits, Seconds float64
		Rows, Jumps   int
		Waits         []float64
	}](p, "edge")
	if len(edge.Waits) == 0 {
		p.fail("scrolling has loaded nothing")
	}
	p.shot("club-phone-scrolled")
	if edge.Jumps > 0 || edge.Rows > 300 {
		b.Errorf("the thread jumped %d times and had %d rows, want no jump and at most 300", edge.Jumps, edge.Rows)
	}
	slices.Sort(edge.Waits)
	b.ReportMetric(edge.Hits, "edge-hits")
	b.ReportMetric(edge.Seconds, "edge-s")
	b.ReportMetric(float64(len(edge.Waits)), "windows")
	b.ReportMetric(edge.Waits[len(edge.Waits)/2], "window-ms")
	b.ReportMetric(1000*(phone.threadTime(workerThreads)-used)/float64(len(edge.Waits)), "window-worker-ms")
}
