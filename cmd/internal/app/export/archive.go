package export

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/starling-swarm/starling/client"
)

// WriteArchive writes v to w as a ZIP file with an HTML page and the attachments. open returns nil for an
// attachment that is unavailable.
func WriteArchive(w io.Writer, v Conversation, open func(client.Attachment) io.ReadCloser) error {
	archive := zip.NewWriter(w)
	var failed error
	add := func(name string, method uint16, content io.Reader) {
		entry, err := archive.CreateHeader(&zip.FileHeader{Name: name, Method: method, Modified: time.Now()})
		if err == nil {
			_, err = io.Copy(entry, content)
		}
		failed = cmp.Or(failed, err)
	}
	count := 0
	v.Save = func(f client.Attachment, _ string) string {
		if failed != nil {
			return ""
		}
		in := open(f)
		if in == nil {
			return ""
		}
		defer in.Close()
		count++
		name := fmt.Sprintf("%s/%d %s", filesDir, count, f.Name) // names repeat
		add(name, zip.Store, in)
		return name
	}
	var page bytes.Buffer
	if err := writeHTML(&page, v); err != nil {
		return err
	}
	add(Formats["html"], zip.Deflate, &page)
	return cmp.Or(failed, archive.Close())
}
