package webui

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/at-wat/ebml-go"
	"github.com/at-wat/ebml-go/webm"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/media/opus"
)

// uploads is the Process of the page's service. Its only files are the parts of one request, in order. They
// go straight into the encrypted store, so no copy reaches the disk in clear.
type uploads struct {
	parts *multipart.Reader
	sizes []string // of the remaining files
	voice bool
	room  int64 // bytes that can still be buffered
}

var errNoAccess = fault.New(fault.Denied, "", "the page has no access to files or programs")

// Open returns the next part. All but the last are buffered, because a message opens its files before it
// reads them.
func (u *uploads) Open(string) (*process.File, error) {
	if len(u.sizes) == 0 {
		return nil, errNoAccess
	}
	size, _ := strconv.ParseInt(u.sizes[0], 10, 64) // 0 means unknown
	u.sizes = u.sizes[1:]
	part, err := u.parts.NextPart()
	if err != nil {
		return nil, err
	}
	if len(u.sizes) == 0 && !u.voice {
		return &process.File{ReadCloser: part, Size: size}, nil
	}
	b, err := io.ReadAll(io.LimitReader(part, u.room+1))
	if u.room -= int64(len(b)); err == nil && u.room < 0 {
		err = problem("The files are larger than {limit} MiB; send fewer at once", "limit", media.MaxPicture>>20)
	}
	if err == nil && u.voice {
		b, err = repackVoice(b)
	}
	return &process.File{ReadCloser: io.NopCloser(bytes.NewReader(b)), Size: int64(len(b))}, err
}

func (*uploads) ReadPassword() ([]byte, error)                               { return nil, errNoAccess }
func (*uploads) Pictures() picture.Screen                                    { return picture.Screen{} }
func (*uploads) Record(context.Context, string, bool) (*process.File, error) { return nil, errNoAccess }
func (*uploads) Launch(context.Context, string, string) error                { return errNoAccess }
func (*uploads) Create(string) (io.WriteCloser, error)                       { return nil, errNoAccess }
func (*uploads) Pipe(string, bool) (io.ReadWriteCloser, error)               { return nil, errNoAccess }

// repackVoice moves the Opus packets of a browser's WebM recording into an Ogg file, without encoding them
// again.
func repackVoice(recording []byte) ([]byte, error) {
	var file struct {
		Header  webm.EBMLHeader `ebml:"EBML"`
		Segment webm.Segment    `ebml:"Segment"`
	}
	err := ebml.Unmarshal(bytes.NewReader(recording), &file, ebml.WithIgnoreUnknown(true))
	if errors.Is(err, io.ErrUnexpectedEOF) { // the app was ended while it recorded
		err = nil
	}
	tracks := file.Segment.Tracks.TrackEntry
	if err != nil || len(tracks) != 1 || tracks[0].CodecID != "A_OPUS" {
		return nil, problem("This browser cannot record voice messages.")
	}
	var packets [][]byte
	for _, cluster := range file.Segment.Cluster {
		for _, block := range cluster.SimpleBlock {
			packets = append(packets, block.Data...)
		}
	}
	head := tracks[0].CodecPrivate
	if len(head) > 12 && binary.LittleEndian.Uint16(head[10:]) == 0 {
		// Chromium omits its encoder's delay, which players skip
		binary.LittleEndian.PutUint16(head[10:], 312)
	}
	return opus.Mux(head, packets)
}

// serveUpload sends a message with files, sets a picture, or scans one. The first part holds the arguments,
// so that they are in no URL. The response is an error's text, or empty.
func serveUpload(k *call, w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	err := k.upload(r)
	if needsConsent(err) {
		w.Header().Set("Starling-Ask", "1")
	}
	_, _ = io.Copy(io.Discard, r.Body) // a browser reads no response before it has sent everything
	_, _ = io.WriteString(w, k.tab.describe(err))
}

func (k *call) upload(r *http.Request) error {
	parts, err := r.MultipartReader()
	if err != nil {
		return err
	}
	first, err := parts.NextPart()
	if err != nil {
		return err
	}
	query, err := io.ReadAll(io.LimitReader(first, maxRequest))
	if err != nil {
		return err
	}
	if k.args, err = url.ParseQuery(string(query)); err != nil {
		return err
	}
	if k.args.Has("agreed") {
		k.ctx = service.WithConsent(k.ctx)
	}
	voice := k.args.Has("voice")
	from := &uploads{parts: parts, sizes: k.args["size"], voice: voice, room: media.MaxPicture}
	files := k.svc.With(from, k.tab.zone.Load())
	avatar := sessionapi.AvatarRequest{File: k.args.Get("file")}
	switch {
	case k.args.Has("scan"):
		err = k.scan(from)
	case k.args.Get("avatar") == k.me.String():
		_, err = files.SetAvatar(k.ctx, avatar)
		k.apply(client.Event{Kind: client.EventAccount})
	case k.args.Has("avatar"):
		_, err = files.SetGroupPicture(k.ctx, sessionapi.GroupPictureRequest{Group: k.args.Get("avatar"),
			AvatarRequest: avatar})
	default:
		request := k.sendRequest()
		for _, name := range k.args["file"] {
			request.Files = append(request.Files, "./"+name) // "-" would be standard input
		}
		request.Voice = voice
		var thumbnails [][]byte
		for _, text := range k.args["thumbnail"] {
			picture, _ := base64.StdEncoding.DecodeString(text) // without one, the client makes what it can
			thumbnails = append(thumbnails, picture)
		}
		k.ctx = service.WithThumbnails(k.ctx, thumbnails)
		if k.args.Has("continues") {
			k.awaitLastUpload()
		}
		var sent []service.Sent
		if sent, err = files.Send(k.ctx, request); err == nil && len(sent) > 0 {
			k.tab.lastUpload.Store(&sent[0].Receipt.ID)
			k.sent()
		}
	}
	return unlessSent(err)
}

// albumPatience limits the wait of an album for the one before it.
const albumPatience = 30 * time.Second

// awaitLastUpload waits until the cluster has the tab's last message with files. The client uploads all files at once,
// so the last and smallest album of a selection would arrive first.
func (k *call) awaitLastUpload() {
	ctx, stop := context.WithTimeout(k.ctx, albumPatience)
	defer stop()
	if last := k.tab.lastUpload.Load(); last != nil {
		_, _ = k.c.Wait(ctx, *last, client.StateStored) // it returns at once if the device is offline
	}
}
