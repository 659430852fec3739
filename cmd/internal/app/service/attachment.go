package service

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/process"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/session"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
)

// Saved is an attachment that was written to a file.
type Saved struct {
	client.Attachment
	Path string // inside the directory as the caller named it
}

// ListAttachments returns the messages of a conversation that have files, oldest first.
func (s *Service) ListAttachments(ctx context.Context,
	r sessionapi.AttachmentListRequest) ([]client.Message, error) {
	s.focusOnPeer(r.Peer)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	id, err := s.find(c).AnyPeer(ctx, r.Peer)
	if err != nil {
		return nil, err
	}
	all, err := c.Search(ctx, client.Search{Conversation: id.String(), Has: client.HasFile})
	slices.Reverse(all)
	return all, err
}

// findAttachments resolves MESSAGE.N to one attachment, and MESSAGE to all of its attachments.
func (s *Service) findAttachments(ctx context.Context, ref string) ([]client.Attachment, error) {
	message, number, one := strings.Cut(ref, ".")
	s.focusOnMessage(message)
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return nil, err
	}
	m, err := s.find(c).Message(ctx, message)
	if err != nil {
		return nil, err
	}
	files := m.Attachments
	if n, err := strconv.Atoi(number); one && err == nil && n > 0 && n <= len(files) {
		return files[n-1 : n], nil
	}
	if one || len(files) == 0 {
		return nil, cli.Fail("no such file", fault.New(fault.NotFound, "", "message %s has %s", m.ID.Short(),
			render.Count(len(files), "file")), s.hint("attachment list "+m.Conversation))
	}
	return files, nil
}

// GetAttachment downloads attachments into a directory. The result lists the saved files even if there is an
// error.
func (s *Service) GetAttachment(ctx context.Context, r sessionapi.AttachmentGetRequest) ([]Saved, error) {
	files, err := s.findAttachments(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	return s.save(ctx, files, r.Out, "attachment get "+render.Quote(r.ID))
}

// SaveAllAttachments is GetAttachment for all attachments of a conversation.
func (s *Service) SaveAllAttachments(ctx context.Context,
	r sessionapi.AttachmentSaveAllRequest) ([]Saved, error) {
	messages, err := s.ListAttachments(ctx, sessionapi.AttachmentListRequest{Peer: r.Peer})
	if err != nil {
		return nil, err
	}
	var files []client.Attachment
	for _, m := range messages {
		files = append(files, m.Attachments...)
	}
	return s.save(ctx, files, r.Out, "attachment save-all "+render.Quote(r.Peer))
}

// save downloads files into dir. command resumes the download.
func (s *Service) save(ctx context.Context, files []client.Attachment, dir, command string) ([]Saved, error) {
	c, dir := s.sess.Client, cmp.Or(dir, ".")
	if err := os.MkdirAll(s.sess.Path(dir), 0o755); err != nil {
		return nil, cli.Fail("create directory "+render.Printable(dir), err)
	}
	return s.download(ctx, files, command+" --out "+render.Quote(dir), func(ctx context.Context, f client.Attachment) (string, error) {
		path, err := c.SaveAttachment(ctx, f, s.sess.Path(dir))
		return filepath.Join(dir, filepath.Base(path)), err
	})
}

// download calls write for each file, which returns its path. A file that is gone does not stop the others.
func (s *Service) download(ctx context.Context, files []client.Attachment, command string,
	write func(context.Context, client.Attachment) (string, error)) ([]Saved, error) {
	ctx, cancel := s.sess.Deadline(ctx, fileTimeout)
	defer cancel()
	resume := s.hint(command + "   # resumes the download")
	var saved []Saved
	var failed []error
	for _, f := range files {
		stop := s.transferProgress(s.sess.Client, "downloading", f.Message(), false)
		path, err := write(ctx, f)
		stop()
		switch what := "download " + render.Quote(f.Name); {
		case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
			return saved, cli.Fail(what+": incomplete", err, resume)
		case errors.Is(err, fault.Unavailable):
			return saved, session.NetworkError(what+": incomplete", err, resume)
		case err != nil:
			failed = append(failed, cli.Fail(what, err))
		default:
			saved = append(saved, Saved{f, path})
		}
	}
	return saved, combine(failed, len(files))
}

// transferProgress shows the progress of a message's uploads or downloads until stop is called.
func (s *Service) transferProgress(c *client.Client, what string, id ident.MessageID,
	upload bool) (stop func()) {
	return s.ui.ProgressOfBytes(what, func() (done, total int64) {
		for _, t := range c.FileTransfers() {
			if t.Message == id && t.Outgoing == upload {
				done, total = done+t.Done, total+t.Total
			}
		}
		return done, total
	})
}

// OpenAttachment makes temporary copies of attachments; see client.CopyAttachment.
// Finish then opens each with the
// configured player or the desktop's default program. A program or a launcher needs the user's permission.
func (s *Service) OpenAttachment(ctx context.Context, r sessionapi.AttachmentRequest) ([]Saved, error) {
	files, err := s.findAttachments(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(cmp.Or(s.cfg.TempDir, os.TempDir())); err != nil {
		return nil, cli.Fail("attachment open: create a temporary directory; set TMPDIR to one that exists", err,
			s.sess.Self()+" attachment get "+render.Quote(r.ID))
	}
	saved, err := s.download(ctx, files, "attachment open "+render.Quote(r.ID), func(ctx context.Context, f client.Attachment) (string, error) {
		return s.sess.Client.CopyAttachment(ctx, f, s.cfg.TempDir)
	})
	if err != nil {
		return saved, err
	}
	for _, f := range saved {
		if !process.IsProgram(f.Path) {
			continue
		}
		if err := s.ui.Permit(render.Quote(f.Name) + " can run programs on this computer. Open it?"); err != nil {
			return saved, err
		}
	}
	for _, f := range saved {
		s.later(func(ctx context.Context) error { return s.launch(ctx, f) })
	}
	return saved, nil
}

// launch shows a saved file, and marks a voice message as played.
func (s *Service) launch(ctx context.Context, f Saved) (err error) {
	c, voice, player := s.sess.Client, len(f.Waveform) > 0, ""
	if voice {
		if player, err = c.Preference(ctx, "player"); err != nil {
			return err
		}
	}
	if strings.HasPrefix(f.Type, "image/") && s.cfg.ShowPicture != nil && s.cfg.ShowPicture(f.Path) {
		return nil
	}
	if err := s.cfg.Process.Launch(ctx, player, f.Path); err != nil {
		return cli.Fail("open "+render.Printable(f.Path), err, "ls "+render.Quote(f.Path)+"   # it was saved")
	}
	ref := f.Ref()
	found, err := c.Messages(ctx, client.Filter{ID: &ref.ID, From: &ref.Author})
	if err != nil || !voice || len(found) == 0 || found[0].Mine || found[0].Played {
		return err
	}
	if _, err := c.Message(ref).MarkPlayed(ctx); err != nil {
		return cli.Fail("mark as played", err)
	}
	s.sess.Linger(ctx, c)
	return nil
}

// me names the conversation with oneself, which holds personal files.
const me = "me"

// PutFiles stores personal files unchanged. Each gets its own message, so that it can be removed alone.
func (s *Service) PutFiles(ctx context.Context, r sessionapi.FilePutRequest) (results []Sent, err error) {
	keep, err := s.parseKeep(r.Keep, len(r.Files))
	if err != nil {
		return nil, err
	}
	set, err := s.openFiles(ctx, sessionapi.SendRequest{To: []string{me}, Original: true,
		SendOptions: sessionapi.SendOptions{Files: r.Files, Name: r.Name}})
	defer set.close()
	if err != nil {
		return nil, err
	}
	s.focusOnPeer(me)
	c, err := s.sess.Online(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := s.sess.Deadline(ctx, fileTimeout)
	defer cancel()
	for _, f := range set.files {
		sent, err := s.deliver(ctx, c, []recipient{{id: c.Account().ID, name: me}},
			client.Outgoing{Files: []client.File{f}, Keep: keep}, s.defaultWait())
		results = append(results, sent...)
		if err != nil {
			return results, err
		}
	}
	return results, nil
}

// ListFiles returns the messages that hold personal files, oldest first.
func (s *Service) ListFiles(ctx context.Context, _ sessionapi.NoParams) ([]client.Message, error) {
	return s.ListAttachments(ctx, sessionapi.AttachmentListRequest{Peer: me})
}

// findFile returns the newest personal file with a name or an attachment ID, and its message.
func (s *Service) findFile(ctx context.Context,
	name string) (m client.Message, f client.Attachment, err error) {
	all, err := s.ListFiles(ctx, sessionapi.NoParams{})
	if err != nil {
		return m, f, err
	}
	for _, m := range slices.Backward(all) {
		for _, f := range m.Attachments {
			if f.Name == name {
				return m, f, nil
			}
		}
	}
	if files, err := s.findAttachments(ctx, name); err == nil {
		for _, m := range all {
			if m.Ref() == files[0].Ref() {
				return m, files[0], nil
			}
		}
	}
	return m, f, cli.Fail("no such file "+render.Quote(name),
		fault.New(fault.NotFound, "", "not among your personal files"), s.hint("file list"))
}

// GetFile downloads a personal file into a directory.
func (s *Service) GetFile(ctx context.Context, r sessionapi.FileGetRequest) ([]Saved, error) {
	_, f, err := s.findFile(ctx, r.File)
	if err != nil {
		return nil, err
	}
	return s.save(ctx, []client.Attachment{f}, r.Out, "file get "+render.Quote(r.File))
}

// RemoveFile deletes a personal file from all devices and from the nodes.
func (s *Service) RemoveFile(ctx context.Context, r sessionapi.FileRequest) (out Change[client.Message],
	err error) {
	m, f, err := s.findFile(ctx, r.File)
	if err != nil {
		return out, err
	}
	c, what := s.sess.Client, "remove "+render.Quote(f.Name)
	if n := len(m.Attachments); n > 1 {
		return out, cli.Fail(what, fault.New(fault.Invalid, "", "message %s has %d files", m.ID.Short(), n),
			s.hint("delete "+m.ID.Short()+" --for-everyone"))
	}
	if m, err = c.Message(m.Ref()).DeleteForEveryone(ctx); err != nil {
		return out, cli.Fail(what, err)
	}
	s.lingerLater(c)
	return changed(m, "removed %s", f.Name)
}
