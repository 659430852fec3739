// Package cellstream carries the frames of a circuit from one hop to the next, as a Stream. Between nodes all
// streams share a Link. A client has a bidirectional gRPC stream for each circuit, method
// /starling.v1.Onion/Circuit, whose messages are raw bytes without any encoding around them.
//
// Frames are pooled buffers of the sizes that circuits use. Recv passes ownership of a frame to its caller;
// Send takes ownership, even if it fails. One goroutine may send while another receives. A blocking Send is the
// only back-pressure.
package cellstream

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
)

// Frame sizes: a MSG cell, a create packet, a BULK cell.
const (
	msgSize    = 2_048
	createSize = 6_144
	MaxFrame   = 16_384
)

const (
	service   = "starling.v1.Onion"
	method    = "/starling.v1.Onion/Circuit"
	codecName = "starling-cell"
)

// Frame is a pooled buffer. It has one owner at a time.
type Frame = *[]byte

var pool = mem.NewTieredBufferPool(msgSize, createSize, MaxFrame)

// Get returns a frame of n bytes, whose content is undefined.
func Get(n int) Frame { return pool.Get(n) }

// Put returns a frame to the pool.
func Put(f Frame) {
	if f != nil {
		pool.Put(f)
	}
}

// Stream is one end of a circuit's stream on one link.
type Stream interface {
	Send(f Frame) error
	Recv() (Frame, error)
}

// message is the gRPC message type. It holds a frame, which the codec sets or takes.
type message struct{ frame Frame }

// codec moves frames in and out of gRPC without copying on the way out.
type codec struct{}

func (codec) Name() string { return codecName }

func (codec) Marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(*message)
	if !ok {
		return nil, fmt.Errorf("marshal cell: got %T", v)
	}
	f := m.frame
	m.frame = nil
	return mem.BufferSlice{mem.NewBuffer(f, pool)}, nil
}

func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(*message)
	if !ok {
		return fmt.Errorf("unmarshal cell: got %T", v)
	}
	n := data.Len()
	if n > MaxFrame {
		return fmt.Errorf("unmarshal cell: frame has %d bytes, want at most %d", n, MaxFrame)
	}
	m.frame = pool.Get(n)
	data.CopyTo(*m.frame)
	return nil
}

// gRPC looks a server's codec up by the content subtype of the call; registering is the only way to serve two
// codecs on one server.
func init() { encoding.RegisterCodecV2(codec{}) }

// rpcStream is the common subset of gRPC's client and server streams.
type rpcStream interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

type stream struct {
	rpc      rpcStream
	out, inc message // reused, since there is one sender and one receiver at a time
}

func (s *stream) Send(f Frame) error {
	s.out.frame = f
	err := s.rpc.SendMsg(&s.out)
	if s.out.frame != nil { // gRPC failed before it marshalled
		Put(s.out.frame)
		s.out.frame = nil
	}
	return err
}

func (s *stream) Recv() (Frame, error) {
	if err := s.rpc.RecvMsg(&s.inc); err != nil {
		return nil, err
	}
	f := s.inc.frame
	s.inc.frame = nil
	return f, nil
}

// Open starts a circuit's stream to the node behind cc. Cancelling ctx ends it.
func Open(ctx context.Context, cc grpc.ClientConnInterface) (Stream, error) {
	desc := &grpc.StreamDesc{StreamName: "Circuit", ServerStreams: true, ClientStreams: true}
	cs, err := cc.NewStream(ctx, desc, method, grpc.CallContentSubtype(codecName),
		grpc.MaxCallRecvMsgSize(MaxFrame))
	if err != nil {
		return nil, err
	}
	return &stream{rpc: cs}, nil
}

// Handler serves one circuit's stream; its return ends the stream.
type Handler func(ctx context.Context, s Stream) error

// Register registers h as the Circuit method of a gRPC server.
func Register(r grpc.ServiceRegistrar, h Handler) {
	r.RegisterService(&grpc.ServiceDesc{
		ServiceName: service,
		HandlerType: (*any)(nil),
		Streams: []grpc.StreamDesc{{
			StreamName: "Circuit", ServerStreams: true, ClientStreams: true,
			Handler: func(_ any, ss grpc.ServerStream) error { return h(ss.Context(), &stream{rpc: ss}) },
		}},
	}, nil)
}

// passHeader is the metadata in which a client presents its admission pass to its guard.
const passHeader = "starling-pass-bin"

// WithPass returns a context with which Open presents a pass.
func WithPass(ctx context.Context, pass []byte) context.Context {
	return metadata.AppendToOutgoingContext(ctx, passHeader, string(pass))
}

// Pass returns the pass in a Handler's context, or nil.
func Pass(ctx context.Context) []byte {
	if all := metadata.ValueFromIncomingContext(ctx, passHeader); len(all) == 1 {
		return []byte(all[0])
	}
	return nil
}
