package content

import (
	"google.golang.org/protobuf/proto"

	bodyv1 "github.com/starling-swarm/starling/proto/starling/body/v1"
)

// maxExcerpt limits the bytes of a quoted message in a stored reply.
const maxExcerpt = 800

// WithoutExcerpt returns an encoded body without the text that it quotes, which would outlive the deletion of the
// quoted message. Any other body is returned as it is.
func WithoutExcerpt(raw []byte) []byte {
	body := new(bodyv1.Body)
	if proto.Unmarshal(raw, body) != nil {
		return raw
	}
	quote := TextOf(body).GetQuote()
	if quote.GetExcerpt() == "" {
		return raw
	}
	quote.Excerpt = ""
	stripped, _ := proto.Marshal(body) // it was decoded, so it encodes
	return stripped
}
