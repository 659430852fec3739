//go:build !js

package rtc

import (
	"sync"
	"time"

	"github.com/pion/rtp"
)

// A pacer spreads video packets over time. On a narrow path, a key frame that is sent in one burst delays
// the audio behind it for longer than a jitter buffer lasts. The governor bounds the queue.
type pacer struct {
	write func(*rtp.Packet) error

	mu    sync.Mutex
	queue []pacedPacket
	next  time.Time // the earliest time for the next packet that is queued
	timer *time.Timer
}

type pacedPacket struct {
	packet *rtp.Packet
	due    time.Time
}

// send writes or queues a packet, and delays the following one by gap.
func (p *pacer) send(packet *rtp.Packet, gap time.Duration) {
	p.mu.Lock()
	if now := time.Now(); p.next.Before(now) {
		p.next = now
	}
	p.queue = append(p.queue, pacedPacket{packet: packet, due: p.next})
	p.next = p.next.Add(gap)
	p.mu.Unlock()
	p.writeDue()
}

// writeDue writes the packets that are due, and sets the timer for the next.
func (p *pacer) writeDue() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timer != nil {
		p.timer.Stop()
	}
	for len(p.queue) > 0 {
		if wait := time.Until(p.queue[0].due); wait > 0 {
			p.timer = time.AfterFunc(wait, p.writeDue)
			return
		}
		_ = p.write(p.queue[0].packet) // fails only while closing
		p.queue = p.queue[1:]
	}
}

// stop discards the queue. No write is in progress when it returns.
func (p *pacer) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = nil
	if p.timer != nil {
		p.timer.Stop()
	}
}
