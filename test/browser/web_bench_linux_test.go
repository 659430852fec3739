package browser

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node"
)

// Names of threads. Chromium compiles in its pool of threads, which does little else during a start.
const (
	workerThreads  = `DedicatedWorker|DOM Worker|WebCore: Worker`
	compileThreads = `ThreadPoolForeg`
)

// threadTime returns the processor seconds that the browser's threads with matching names have used.
func (e *engine) threadTime(names string) (seconds float64) {
	pattern := regexp.MustCompile(`\((?:` + names + `)\) (?:\S+ ){11}(\d+) (\d+)`)
	for dir := range e.group() {
		threads, _ := filepath.Glob(dir + "/task/*/stat") // the pattern is valid
		for _, path := range threads {
			stat, _ := os.ReadFile(path) // the thread may have ended
			if found := pattern.FindSubmatch(stat); found != nil {
				seconds += secondsOf(string(found[1]), string(found[2]))
			}
		}
	}
	return seconds
}

// totalTime returns the processor seconds of all the browser's processes, including threads that have ended.
func (e *engine) totalTime() (seconds float64) {
	for _, fields := range e.group() {
		seconds += secondsOf(fields[11], fields[12])
	}
	return seconds
}

// secondsOf adds two numbers of clock ticks from /proc.
func secondsOf(user, system string) float64 {
	u, _ := strconv.ParseFloat(user, 64)
	s, _ := strconv.ParseFloat(system, 64)
	return (u + s) / 100
}

var privateLine = regexp.MustCompile(`(?m)^RssAnon:\s+(\d+) kB`)

// peakMemory runs f, and returns the most private memory in MB that one of the browser's processes had meanwhile.
func (e *engine) peakMemory(f func()) (peak float64) {
	ctx, cancel := context.WithCancel(context.Background())
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			for dir := range e.group() {
				status, _ := os.ReadFile(dir + "/status") // the process may have ended
				if found := privateLine.FindSubmatch(status); found != nil {
					kB, _ := strconv.ParseFloat(string(found[1]), 64)
					peak = max(peak, kB*1024/1e6)
				}
			}
		}
	})
	defer sampling.Wait()
	defer cancel()
	f()
	return
}

func (e *engine) number(step ...string) float64 {
	n, err := strconv.ParseFloat(e.try(enginePatience, step...), 64)
	must(e.t, err)
	return n
}

// running opens a user's profile in this process while f runs.
func (u *user) running(f func(context.Context, *client.Client)) {
	c, err := client.Open(client.Config{Dir: filepath.Join(u.home, "profiles", "default")})
	must(u.t, err)
	defer c.Close()
	ctx, cancel := context.WithCancel(u.t.Context())
	var run sync.WaitGroup
	run.Go(func() { _ = c.Run(ctx) }) // f notices a failure
	defer run.Wait()
	defer cancel()
	f(ctx, c)
}

// sendThousand stores 1,000 messages for an account. The last one is "batch N ends".
func (u *user) sendThousand(to string, batch int) {
	id, err := ident.ParseAccountID(to)
	must(u.t, err)
	u.running(func(ctx context.Context, c *client.Client) {
		for i := range 999 {
			_, err := c.Send(ctx, id, client.Outgoing{Text: fmt.Sprint("message ", i, " with some ordinary words in it")})
			must(u.t, err)
		}
		last, err := c.Send(ctx, id, client.Outgoing{Text: fmt.Sprint("batch ", batch, " ends")})
		must(u.t, err)
		_, err = c.Wait(ctx, last.ID, client.StateStored)
		must(u.t, err)
	})
}

// nativeReceive returns the seconds in which the installed client fetches and stores 1,000 messages.
func nativeReceive(s *site, bob *user) (seconds float64) {
	carol := s.user("Carol")
	carol.run("contact", "add", bob.id)
	carol.run("send", bob.id, "hi")
	bob.run("request", "accept", carol.id)
	bob.sendThousand(carol.id, 0)
	carol.running(func(ctx context.Context, c *client.Client) {
		began := time.Now()
		must(s.t, c.SyncToHeads(ctx))
		seconds = time.Since(began).Seconds()
	})
	return seconds
}

// downloadSize returns the MB that a browser fetches from a node.
func downloadSize(t testing.TB, dir string) (size float64) {
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if _, packedErr := os.Stat(path + ".br"); err != nil || e.IsDir() || packedErr == nil {
			return err
		}
		info, err := e.Info()
		if err == nil {
			size += float64(info.Size()) / 1e6
		}
		return err
	}))
	return size
}

// A trial is the app in one engine, signed up as Alice, with her contact Bob.
type trial struct {
	*engine
	b    *testing.B
	site *site
	bob  *user
}

func newTrial(b *testing.B, name string) *trial {
	r := &trial{engine: newEngine(b, name), b: b, site: newSite(b, node.EmbeddedConfig{Nodes: 1, InviteOnly: true})}
	r.bob = r.site.user("Bob")
	if name == "WebKit" {
		r.inMemory()
	}
	r.signUp(r.bob, "Alice")
	r.until("watch")
	return r
}

// measure reports the time that f takes, and meanwhile the processor time of the worker and of the browser, the peak of
// private memory and the longest wait for the client.
func (r *trial) measure(name string, f func()) (seconds float64) {
	r.number("stall")
	began, used, total := time.Now(), r.threadTime(workerThreads), r.totalTime()
	r.b.ReportMetric(r.peakMemory(f), name+"-MB")
	seconds = time.Since(began).Seconds()
	r.b.ReportMetric(seconds, name+"-s")
	r.b.ReportMetric(r.threadTime(workerThreads)-used, name+"-worker-s")
	r.b.ReportMetric(r.totalTime()-total, name+"-all-threads-s")
	r.b.ReportMetric(r.number("stall")/1000, name+"-stall-s")
	return seconds
}

// BenchmarkWebApp measures the web app once in each engine. Pass -benchtime 1x, and a compressed app as -app.
func BenchmarkWebApp(b *testing.B) {
	b.Run("Download", func(b *testing.B) { b.ReportMetric(downloadSize(b, appDir(b)), "MB") })
	for _, name := range engines {
		b.Run(name+"/Messages", func(b *testing.B) { newTrial(b, name).messages() })
		b.Run(name+"/Starts", func(b *testing.B) { newTrial(b, name).starts() })
		b.Run(name+"/Photos", func(b *testing.B) { newTrial(b, name).photos() })
		b.Run(name+"/Username", func(b *testing.B) { newTrial(b, name).username() })
	}
}

func (r *trial) alice() string {
	return regexp.MustCompile(`05[0-9a-f]{64}`).FindString(r.bob.run("contact", "list", "--json"))
}

func (r *trial) messages() {
	alice := r.alice()
	native := nativeReceive(r.site, r.bob)
	r.b.ReportMetric(native, "native-s")

	// The messages wait while the endpoint is off, so that only receiving is timed.
	closed := r.site.web
	closed.Host = ""
	must(r.b, r.site.SetWeb(r.b.Context(), 0, closed))
	r.bob.sendThousand(alice, 1)
	r.until("sees", "You are offline")
	must(r.b, r.site.SetWeb(r.b.Context(), 0, r.site.web))
	r.until("online")
	r.b.ReportMetric(r.measure("receive", func() { r.until("sees", "batch 1 ends") })/native, "receive/native")
	if r.name != "WebKit" { // its files are in memory
		r.files()
	}
}

// afterStart is the time after the list of chats in which a start's compiling and memory are still counted.
const afterStart = 15 * time.Second

// starts measures the first start, with the sign-up, and the next three with 10,000 messages.
func (r *trial) starts() {
	if r.name == "WebKit" {
		r.b.Skip("its files end with the page")
	}
	r.b.ReportMetric(r.peakMemory(func() { time.Sleep(afterStart) }), "start1-MB")
	r.b.ReportMetric(r.threadTime(compileThreads), "start1-compile-s")
	alice := r.alice()
	for batch := 1; batch <= 10; batch++ {
		r.bob.sendThousand(alice, batch)
	}
	r.until("sees", "batch 10 ends")
	time.Sleep(afterStart)
	for n := 2; n <= 4; n++ {
		report := func(value float64, name string) { r.b.ReportMetric(value, fmt.Sprint("start", n, "-", name)) }
		r.kill()
		r.start("/")
		report(r.peakMemory(func() {
			r.until("live")
			time.Sleep(afterStart)
		}), "MB")
		report(r.number("listed", "last")/1000, "last-list-s")
		report(r.number("listed", "live")/1000, "live-list-s")
		report(r.threadTime(compileThreads), "compile-s")
		report(r.totalTime(), "all-threads-s")
	}
}

// photos measures two albums of seven photos after a restart, until the cluster has them and the chat has drawn them.
func (r *trial) photos() {
	r.bob.run("send", "Alice", "Any photos?")
	r.until("sees", "Any photos?")
	time.Sleep(afterStart)
	if r.name != "WebKit" {
		r.kill()
		r.start("/")
	}
	r.until("live")
	r.press("Any photos?")
	r.until("has", ".msg")
	r.app.put("photo.jpg", photo(r.b))
	r.until("choose", "/photo.jpg")
	r.until("watch")
	for _, name := range []string{"first-album", "next-album"} {
		time.Sleep(afterStart)
		r.measure(name, func() {
			r.until("stagePhotos", "7")
			r.until("fill", "#text", name)
			r.until("press", "Send")
			r.until("has", "#staged:empty")
			r.until("sees", name)
			r.until("has", `.mine:last-child:has(.picture:last-child [srcset]) :is([aria-label="Sent"], [aria-label="Delivered"])`)
		})
	}
}

func (r *trial) files() {
	const size = 100_000_000
	r.offerFile(r.bob, size)
	r.measure("download", func() { r.downloadFile(size) })
	r.measure("upload", r.uploadFile)
}

func (r *trial) username() {
	r.press("Settings", "Profile", "Claim a username")
	r.until("fill", "dialog [name=name]", "alice")
	r.measure("claim", func() {
		r.press("Claim")
		r.until("sees", "@alice")
	})
}
