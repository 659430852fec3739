package calls

import (
	"crypto/rand"
	"time"

	"github.com/starling-swarm/starling/client/internal/callstate"
	"github.com/starling-swarm/starling/client/internal/rtc"
	"github.com/starling-swarm/starling/internal/calling/callwire"
	"github.com/starling-swarm/starling/internal/notify"
	"github.com/starling-swarm/starling/internal/retry"
	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// EchoDelay is the delay with which a test call returns audio, so that the speaker hears whole words.
const EchoDelay = time.Second

// startTest connects c to a second end in this process, which returns what it receives. The two ends have
// their own allocations, so the test covers the relays and the trunk between them. No mail is sent.
func (c *Call) startTest() {
	e, echo := c.e, rtc.NewEndpoint()
	near := c.newMember(callstate.Dial(time.Now(), c.self, callstate.RingFor), e.core.Me, c.id)
	far, route := c.newMember(nil, e.core.Me, c.id), e.newRoute(c.wake)
	far.route = route
	if c.route.lends.Load() {
		route.lends.Store(true) // the page is the far end too, because a browser's client has no WebRTC
	} else {
		far.media = echo
	}
	c.members = []*member{near}
	near.send = func(offer *bodyv1.CallSignal) {
		var self callstate.Endpoint
		rand.Read(self[:])
		far.Machine, far.invitation = callstate.Ring(time.Now(), self, c.self), offer
		route.avoid(addressOf(offer).Node)
		route.want()
		c.echo = far
		c.accept(far)
	}
	far.send = func(answer *bodyv1.CallSignal) {
		answer.From, answer.To = far.Self[:], c.self[:]
		c.accepted(near, answer)
	}
	c.invite(near)
	e.wg.Go(func() { route.run(c.ctx) })
	e.wg.Go(func() { c.reflect(echo, route) })
}

func (c *Call) reflect(echo *rtc.Endpoint, route *route) {
	type delayed struct {
		data []byte
		due  time.Time
	}
	queue := make(chan delayed, 200)
	c.e.wg.Go(func() {
		for {
			select {
			case p := <-queue:
				if retry.Sleep(c.ctx, time.Until(p.due)) == nil {
					echo.WriteAudio(p.data)
				}
			case <-c.ctx.Done():
				return
			}
		}
	})
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	for {
		select {
		case p := <-echo.Audio:
			notify.Offer(queue, delayed{p.Data, time.Now().Add(EchoDelay)})
		case f := <-echo.Video:
			echo.WriteVideo(f.Data)
		case <-echo.KeyFrameWanted:
			echo.RequestKeyFrame()
		case <-tick.C:
			route.sendStatus(callwire.Flags(c.flags.Load()))
		case <-c.ctx.Done():
			return
		}
	}
}
