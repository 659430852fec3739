package content

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// placeholderKind is an empty field with the highest number, which no kind will have.
var placeholderKind = protowire.AppendBytes(protowire.AppendTag(nil, protowire.MaxValidNumber, protowire.BytesType), nil)

// Placeholder returns a body of an unknown kind, and its encoding, to keep in place of a body that cannot be used. It has
// only the timer of that body, which can be nil.
func Placeholder(of *bodyv1.Body) (*bodyv1.Body, []byte) {
	body := &bodyv1.Body{Expire: of.GetExpire()}
	body.ProtoReflect().SetUnknown(bytes.Clone(placeholderKind))
	raw, _ := proto.Marshal(body) // only invalid text fails, and a timer has none
	return body, raw
}

// IsPlaceholder reports whether body is a result of Placeholder.
func IsPlaceholder(body *bodyv1.Body) bool {
	return body.GetKind() == nil && bytes.Equal(body.ProtoReflect().GetUnknown(), placeholderKind)
}
