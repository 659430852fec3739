//go:build !js

package rtc

import (
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media/samplebuilder"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/media/opus"
	"github.com/starling-swarm/starling/internal/notify"
)

const (
	videoPayload = 1150 // bytes of a frame in one packet
	// A frame is abandoned when this many later packets have arrived, or this much later video.
	maxLatePackets = 1000
	maxLateTime    = time.Second
	keyFrameEvery  = time.Second // between two requests for one
)

func ticks(d time.Duration, c webrtc.RTPCodecCapability) uint32 {
	return uint32(d.Microseconds() * int64(c.ClockRate) / 1e6)
}

func (s *session) writeAudio(packet []byte, d time.Duration) {
	if elapsed := time.Since(s.opened); elapsed-s.audioTime > 200*time.Millisecond {
		s.audioTime = elapsed // the writer has paused
	}
	s.audioSeq++
	header := rtp.Header{Version: 2, SequenceNumber: s.audioSeq, Timestamp: ticks(s.audioTime, opusCodec)}
	s.audioTime += d
	_ = s.audio.WriteRTP(&rtp.Packet{Header: header, Payload: packet}) // fails only while closing
}

func (s *session) writeVideo(frame []byte) {
	now := time.Now()
	admitted, needKey := s.governor.admit(now, len(frame), call.IsKeyFrame(frame), s.link.Congested())
	if needKey {
		notify.Wake(s.endpoint.KeyFrameWanted)
	}
	if !admitted {
		return
	}
	payloads := s.payloader.Payload(videoPayload, frame)
	for i, payload := range payloads {
		s.videoSeq++
		header := rtp.Header{Version: 2, SequenceNumber: s.videoSeq,
			Timestamp: ticks(now.Sub(s.opened), vp8Codec),
			Marker:    i == len(payloads)-1}
		s.pacer.send(&rtp.Packet{Header: header, Payload: payload}, s.governor.gap(len(payload)))
	}
}

// readFeedback reads RTCP, which also drives retransmissions.
func (s *session) readFeedback(sender *webrtc.RTPSender) {
	for {
		packets, _, err := sender.ReadRTCP()
		if err != nil {
			return
		}
		for _, p := range packets {
			if _, ok := p.(*rtcp.PictureLossIndication); ok {
				notify.Wake(s.endpoint.KeyFrameWanted)
			}
		}
	}
}

func (s *session) requestKeyFrame() {
	if source := s.videoSource.Load(); source != 0 {
		_ = s.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: source}})
	}
}

func (s *session) readTrack(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
	if track.Kind() == webrtc.RTPCodecTypeVideo {
		s.readVideo(track)
		return
	}
	for p, _, err := track.ReadRTP(); err == nil; p, _, err = track.ReadRTP() {
		if len(p.Payload) > 0 {
			notify.Offer(s.endpoint.Audio, call.AudioPacket{From: s.link.Account(), Link: s.link.ID(),
				Seq: p.SequenceNumber, Data: opus.Unpad(p.Payload)})
		}
	}
}

func (s *session) readVideo(track *webrtc.TrackRemote) {
	s.videoSource.Store(uint32(track.SSRC()))
	frames := samplebuilder.New(maxLatePackets, new(codecs.VP8Packet), vp8Codec.ClockRate,
		samplebuilder.WithMaxTimeDelay(maxLateTime))
	var asked time.Time
	var last uint32
	var elapsed int64 // in ticks
	started, decodable := false, false
	for p, _, err := track.ReadRTP(); err == nil; p, _, err = track.ReadRTP() {
		frames.Push(p)
		for f := frames.Pop(); f != nil; f = frames.Pop() {
			if !started {
				started, last = true, f.PacketTimestamp
			}
			elapsed, last = elapsed+int64(int32(f.PacketTimestamp-last)), f.PacketTimestamp
			if decodable = call.IsKeyFrame(f.Data) || decodable && f.PrevDroppedPackets == 0; decodable {
				select {
				case s.endpoint.Video <- call.VideoFrame{From: s.link.Account(), Link: s.link.ID(),
					Data: f.Data,
					Time: time.Duration(elapsed) * time.Millisecond / 90}:
				default:
					decodable = false
				}
			}
			if !decodable && time.Since(asked) > keyFrameEvery &&
				len(s.endpoint.Video) < cap(s.endpoint.Video) {
				asked = time.Now()
				s.requestKeyFrame()
			}
		}
	}
}
