//go:build !js

package rtc

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/nack"
	"github.com/pion/logging"
	"github.com/pion/rtp/codecs"
	"github.com/pion/transport/v5"
	"github.com/pion/webrtc/v4"

	"github.com/starling-swarm/starling/client/call"
	"github.com/starling-swarm/starling/internal/fault"
)

var (
	opusCodec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48_000, Channels: 2,
		SDPFmtpLine: "minptime=10;useinbandfec=1"}
	vp8Codec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90_000}
	rtxCodec = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeRTX, ClockRate: 90_000,
		SDPFmtpLine: "apt=96"}
)

// noNetwork hides the machine's interfaces from pion, which uses nothing else of it when it has a mux.
type noNetwork struct{ transport.Net }

func (noNetwork) Interfaces() ([]*transport.Interface, error) { return nil, nil }

// maxNacks is how often a lost packet of video is requested again.
const maxNacks = 4

// audioFirst drops video while the path is congested. The governor stops new frames, but retransmissions
// would keep the path full.
type audioFirst struct{ call.Link }

func (l audioFirst) WriteTo(b []byte, to net.Addr) (int, error) {
	const largestAudio = 400
	if isRTP := len(b) > largestAudio && b[0]>>6 == 2; isRTP && l.Congested() {
		return len(b), nil
	}
	return l.Link.WriteTo(b, to)
}

// A session is the peer connection to one participant.
type session struct {
	endpoint     *Endpoint
	link         call.Link
	mux          ice.UDPMux
	pc           *webrtc.PeerConnection
	audio, video *webrtc.TrackLocalStaticRTP
	pacer        pacer
	connected    atomic.Bool
	videoSource  atomic.Uint32
	feedback     sync.WaitGroup

	// Endpoint.mu guards the rest.
	opened             time.Time
	audioSeq, videoSeq uint16
	audioTime          time.Duration
	payloader          codecs.VP8Payloader
	governor           governor
}

func newAPI(mux ice.UDPMux, log logging.LoggerFactory) (*webrtc.API, error) {
	var settings webrtc.SettingEngine
	settings.LoggerFactory = log
	settings.SetNet(noNetwork{})
	settings.SetICEUDPMux(mux)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetICEMaxBindingRequests(100)        // the answerer checks until its answer has arrived by mail
	settings.SetDTLSInsecureSkipHelloVerify(true) // the tunnel has authenticated the sender
	settings.SetDTLSRetransmissionInterval(400 * time.Millisecond)
	settings.SetSRTPReplayProtectionWindow(1024)

	media, interceptors := new(webrtc.MediaEngine), new(interceptor.Registry)
	codec := func(c webrtc.RTPCodecCapability, payload webrtc.PayloadType, kind webrtc.RTPCodecType) error {
		return media.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: c, PayloadType: payload},
			kind)
	}
	err := errors.Join(codec(opusCodec, 111, webrtc.RTPCodecTypeAudio),
		codec(vp8Codec, 96, webrtc.RTPCodecTypeVideo),
		codec(rtxCodec, 97, webrtc.RTPCodecTypeVideo),
		webrtc.ConfigureNackWithOptions(media, interceptors, []nack.GeneratorOption{
			nack.GeneratorMaxNacksPerPacket(maxNacks)}),
		webrtc.ConfigureRTCPReports(interceptors), webrtc.ConfigureTWCCSender(media, interceptors))
	return webrtc.NewAPI(webrtc.WithSettingEngine(settings), webrtc.WithMediaEngine(media),
		webrtc.WithInterceptorRegistry(interceptors)), err
}

func newSession(e *Endpoint, link call.Link) (*session, error) {
	const op = "open WebRTC session"
	log := &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled}
	s := &session{endpoint: e, link: link, opened: time.Now(),
		payloader: codecs.VP8Payloader{EnablePictureID: true},
		mux: ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: audioFirst{link}, Logger: log.NewLogger(""),
			Net: noNetwork{}})}
	api, err := newAPI(s.mux, log)
	if err == nil {
		s.pc, err = api.NewPeerConnection(webrtc.Configuration{BundlePolicy: webrtc.BundlePolicyMaxBundle})
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, errors.Join(err, s.mux.Close()))
	}
	if s.audio, err = s.addTrack(opusCodec, "audio"); err == nil {
		s.video, err = s.addTrack(vp8Codec, "video")
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, op, errors.Join(err, s.Close()))
	}
	s.pacer.write = s.video.WriteRTP
	s.pc.OnTrack(s.readTrack)
	s.pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
		if state == webrtc.PeerConnectionStateConnected {
			s.connected.Store(true)
			link.Connected()
		}
	})
	return s, nil
}

func (s *session) addTrack(c webrtc.RTPCodecCapability, id string) (*webrtc.TrackLocalStaticRTP, error) {
	track, err := webrtc.NewTrackLocalStaticRTP(c, id, "call")
	if err != nil {
		return nil, err
	}
	sender, err := s.pc.AddTrack(track)
	if err == nil {
		s.feedback.Go(func() { s.readFeedback(sender) })
	}
	return track, err
}

// Offer implements call.Session.
func (s *session) Offer(context.Context) (string, error) { return s.describe(s.pc.CreateOffer(nil)) }

// Answer implements call.Session.
func (s *session) Answer(_ context.Context, offer string) (string, error) {
	err := s.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer})
	if err != nil {
		return "", err
	}
	return s.describe(s.pc.CreateAnswer(nil))
}

func (s *session) describe(d webrtc.SessionDescription, err error) (string, error) {
	if err != nil {
		return "", err
	}
	return d.SDP, s.pc.SetLocalDescription(d)
}

// Accept implements call.Session.
func (s *session) Accept(_ context.Context, answer string) error {
	return s.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer})
}

// Close implements call.Session.
func (s *session) Close() error {
	s.endpoint.remove(s)
	s.pacer.stop()
	defer s.feedback.Wait()
	return errors.Join(s.pc.GracefulClose(), s.mux.Close())
}
