package webui

import (
	"bytes"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/media"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/input"
)

// kindOf returns how a file is presented: as a picture, voice, audio, video or file. It rests on what the sender
// claims; serveFile decides from the bytes what the browser gets.
func kindOf(f client.Attachment) string {
	switch {
	case len(f.Waveform) > 0:
		return "voice"
	case len(f.Preview) > 0 && f.Width > 0 && f.Height > 0:
		return "picture"
	case f.Type == "video/mp4" || f.Type == "video/webm" || f.Type == "video/quicktime":
		return "video"
	case slices.Contains([]string{".mp3", ".m4a", ".ogg", ".oga", ".opus", ".wav", ".flac"},
		strings.ToLower(path.Ext(f.Name))):
		return "audio"
	}
	return "file"
}

// fileID names the file with an index in its message.
func fileID(m *client.Message, index int) string { return m.Ref().String() + "." + strconv.Itoa(index) }

// attachment returns the file that fileID named. Files of a message request are not available.
func (k *call) attachment(id string) (m client.Message, f client.Attachment, err error) {
	ref, number, _ := strings.Cut(id, ".")
	m, err = k.message(ref)
	i, numberErr := strconv.Atoi(number)
	if err != nil || numberErr != nil || i < 0 || i >= len(m.Attachments) || m.Request {
		return m, f, fault.New(fault.NotFound, "", "the file is gone").Because(reason.FileGone)
	}
	return m, m.Attachments[i], nil
}

// inlineType returns the media type of a file that a browser can show without running anything, or "".
func inlineType(head []byte) string {
	switch kind := http.DetectContentType(head); {
	case kind == "image/jpeg", kind == "image/png", kind == "image/gif", kind == "image/webp",
		kind == "video/webm", kind == "audio/mpeg", kind == "audio/wave":
		return kind
	case kind == "application/ogg":
		return "audio/ogg"
	case len(head) > 8 && string(head[4:8]) == "ftyp":
		return "video/mp4"
	case bytes.HasPrefix(head, []byte("fLaC")):
		return "audio/flac"
	case len(head) > 1 && head[0] == 0xff && head[1]&0xe6 == 0xe2: // an MP3 frame without a tag before it
		return "audio/mpeg"
	}
	return ""
}

// uprightCopy returns media.Upright of a picture, or nil.
func uprightCopy(picture io.ReadSeeker) []byte {
	if _, err := picture.Seek(0, io.SeekStart); err != nil {
		return nil
	}
	b, err := input.ReadAll(picture, 0, media.MaxPicture)
	if err != nil {
		return nil
	}
	return media.Upright(b)
}

// serveFile serves an avatar, the picture of a link, or an attachment: its preview, inline, or as a download.
func serveFile(k *call, w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'")
	var content io.ReadSeeker
	var name string
	switch kind, id := r.PathValue("kind"), r.PathValue("id"); kind {
	case "export":
		serveExport(k, w, r)
		return
	case "album":
		serveAlbum(k, w, r)
		return
	case "backup":
		serveProfileExport(k, w, r)
		return
	case "cluster":
		serveClusterFile(k, w)
		return
	case "avatar":
		content = bytes.NewReader(k.picture(id))
	case "link":
		if m, err := k.message(id); err == nil && m.Link != nil && !m.Request {
			content = bytes.NewReader(m.Link.Picture)
		}
	case "preview", "file", "save":
		_, f, err := k.attachment(id)
		name = f.Name
		if err != nil {
			break
		}
		content = bytes.NewReader(f.Preview)
		if kind != "preview" {
			in, err := k.c.SeekAttachment(k.ctx, f)
			if err != nil {
				k.reportFile(r, f, err)
				w.WriteHeader(http.StatusNoContent) // the browser stays on the page and saves nothing
				return
			}
			defer in.Close()
			content = in
		}
	}
	if content == nil {
		http.NotFound(w, r)
		return
	}
	head := make([]byte, 512)
	n, _ := io.ReadFull(content, head) // ServeContent reports a failed read
	kind := inlineType(head[:n])
	if r.PathValue("kind") == "file" && media.MayBeTurned(head[:n]) {
		if upright := uprightCopy(content); upright != nil {
			content = bytes.NewReader(upright)
			kind = inlineType(upright)
		}
	}
	if kind == "" || r.PathValue("kind") == "save" {
		offerDownload(w, name)
	} else {
		w.Header().Set("Content-Type", kind)
	}
	http.ServeContent(w, r, "", time.Time{}, content)
}
