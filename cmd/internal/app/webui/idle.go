package webui

import (
	"strconv"
	"time"
)

// idleCheck is the interval at which the time without use is checked.
const idleCheck = 5 * time.Second

func (a *account) markUsed() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.usedAt = time.Now()
}

// lockWhenIdle locks the profile when no tab was used for the time that the user chose. A call counts as use.
func (a *account) lockWhenIdle() {
	tick := time.NewTicker(idleCheck)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-a.ctx.Done():
			return
		}
		if a.c.CurrentCall() != nil {
			a.markUsed()
		}
		minutes, _ := strconv.Atoi(a.preference(prefLock)) // 0 means never
		a.mu.Lock()
		idle := time.Since(a.usedAt.Round(0)) // by the wall clock, which also counts the machine's sleep
		a.mu.Unlock()
		if minutes > 0 && idle >= time.Duration(minutes)*time.Minute && a.hasPassword() {
			// Locking waits for this goroutine. It fails only in a daemon, where the page does not offer it.
			a.srv.sockets.Go(func() { _ = a.srv.runProfileAction(nil, (*Server).lock) })
			return
		}
	}
}

// CanLock reports whether the profile has a password, and this process can close it.
func (p *page) CanLock() bool { return p.HasPassword() && !p.srv.cfg.Session.Forwarded }
