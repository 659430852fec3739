package node

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/cluster"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/ident"
	"github.com/starling-swarm/starling/internal/node/backup"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/private"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

// Fields of the response with a backup.
const (
	behindHeader   = "Starling-Behind"  // the swarms whose copy may be behind
	failureTrailer = "Starling-Failure" // why the stream ends early
)

// backupStall is how long the reader of a backup may take no data. Until it ends, replicas keep the mail of its snapshots.
const backupStall = 10 * time.Minute

// openBackup returns the stream of a backup without the admin key, and its source, which the caller must close.
func (n *Node) openBackup(ctx context.Context, permit cluster.Permit) (io.Reader, *cluster.Backup, error) {
	c, err := n.running()
	if err != nil {
		return nil, nil, err
	}
	h := backup.Header{SavedAt: unixms.Of(time.Now()), Cluster: n.file, NodeSeed: n.key.Seed().Reveal(),
		NodeName: n.cfg.Name, PeerAddr: n.cfg.Advertise.Peer, ClientAddrs: n.cfg.Advertise.Client}
	if web := n.webConfig(); web.Enabled() {
		if h.Web, err = json.Marshal(web); err != nil {
			return nil, nil, err
		}
	}
	b, err := c.OpenBackup(ctx, permit)
	if err != nil {
		return nil, nil, err
	}
	h.Directory, h.Roster = b.Directory.Encode(), b.Roster.Encode()
	start := new(bytes.Buffer)
	stream := []io.Reader{start}
	for _, s := range b.Swarms {
		h.Swarms = append(h.Swarms, backup.Swarm{ID: s.ID, Size: s.Size, SHA256: s.Digest})
		stream = append(stream, swarmReader{io.LimitReader(s.State, s.Size), s.ID})
	}
	if err := h.Write(start); err != nil {
		b.Close()
		return nil, nil, err
	}
	return io.MultiReader(stream...), b, nil
}

// swarmReader names the swarm in the errors of its state.
type swarmReader struct {
	state io.Reader
	id    ident.SwarmID
}

func (r swarmReader) Read(b []byte) (int, error) {
	n, err := r.state.Read(b)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("the replica of swarm %s stopped sending its copy: %w", r.id, err)
	}
	return n, err
}

func (p *parts) handleBackups(mux *http.ServeMux) {
	mux.HandleFunc("POST /v1/backup", p.sendBackup)
	mux.HandleFunc("GET /v1/backup/site", p.showBackupSite)
	mux.HandleFunc("POST /v1/backup/schedule", p.setBackupSchedule)
	mux.HandleFunc("GET /v1/backup/record", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, p.cluster.BackupRecord(), nil)
	})
	mux.HandleFunc("POST /v1/backup/record", func(w http.ResponseWriter, r *http.Request) {
		var record cluster.BackupRecord
		err := readJSON(w, r, &record)
		if err == nil {
			err = p.cluster.RecordBackup(record)
		}
		answer(w, struct{}{}, err)
	})
}

// BackupRecord returns what the node knows of the backups that were saved through it. Errors: Unavailable (no node
// answers).
func (a *Admin) BackupRecord(ctx context.Context) (r cluster.BackupRecord, err error) {
	err = a.ask(ctx, http.MethodGet, "backup/record", nil, &r)
	return r, err
}

// RecordBackup tells the node that a backup is complete. Errors: those of BackupRecord.
func (a *Admin) RecordBackup(ctx context.Context, r cluster.BackupRecord) error {
	return a.ask(ctx, http.MethodPost, "backup/record", r, new(struct{}))
}

func (p *parts) sendBackup(w http.ResponseWriter, r *http.Request) {
	var permit cluster.Permit
	if err := readJSON(w, r, &permit); err != nil {
		answer(w, nil, err)
		return
	}
	stream, b, err := p.node.openBackup(r.Context(), permit)
	if err != nil {
		answer(w, nil, err)
		return
	}
	defer b.Close()
	for _, id := range b.Behind {
		w.Header().Add(behindHeader, id.String())
	}
	if err := streamBackup(w, stream); err != nil {
		p.node.log.Warn("backup ended early", "err", err)
	}
}

// streamBackup sends a backup, and gives up a reader that stalls.
func streamBackup(w http.ResponseWriter, stream io.Reader) error {
	w.Header().Set("Trailer", failureTrailer)
	buf := make([]byte, 256<<10) // without WriteTo, which would choose a smaller one
	_, err := io.CopyBuffer(impatientWriter{w}, struct{ io.Reader }{stream}, buf)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("its destination took no data for %v: %w", backupStall, err)
	}
	if err != nil {
		w.Header().Set(failureTrailer, plain.Line(err.Error()))
	}
	return err
}

// impatientWriter fails a write that takes backupStall.
type impatientWriter struct{ to http.ResponseWriter }

func (w impatientWriter) Write(b []byte) (int, error) {
	control := http.NewResponseController(w.to)
	if err := control.SetWriteDeadline(time.Now().Add(backupStall)); err != nil {
		return 0, err
	}
	defer control.SetWriteDeadline(time.Time{}) // the next read of a swarm may take longer
	return w.to.Write(b)
}

// Backup is a backup that a node is sending.
type Backup struct {
	Header *backup.Header
	States io.ReadCloser // follow the header; see backup.Header.ReadSwarms
	Behind []string      // swarms that had no majority, and may lack acknowledged writes

	response *http.Response
}

// Failure returns the reason that the node gave for ending States early, if any.
func (b *Backup) Failure() string { return b.response.Trailer.Get(failureTrailer) }

// Backup makes the node back up the whole cluster. Errors: those of cluster.Node.OpenBackup, as Invalid or Denied;
// Unavailable (no node answers), Corrupt.
func (a *Admin) Backup(ctx context.Context, admin private.SigningKey) (*Backup, error) {
	const op = "back up cluster"
	i, err := a.introduction(ctx)
	if err != nil {
		return nil, err
	}
	permit, err := json.Marshal(cluster.SignPermit(admin, i.Cluster, i.Node, time.Now()))
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.base+"backup", bytes.NewReader(permit))
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, op, err)
	}
	res, err := a.http.Do(req)
	if err != nil {
		return nil, noAnswer(op, err)
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		why, _ := io.ReadAll(io.LimitReader(res.Body, 1000))
		return nil, fault.New(fault.Invalid, "", "%s", bytes.TrimSpace(why))
	}
	h, err := completeHeader(res.Body, admin)
	if err != nil {
		_ = res.Body.Close()
		return nil, err
	}
	return &Backup{Header: h, States: res.Body, Behind: res.Header.Values(behindHeader), response: res}, nil
}

// completeHeader reads the header that a node wrote, and adds the admin key unless it can only export.
func completeHeader(r io.Reader, admin private.SigningKey) (*backup.Header, error) {
	h, err := backup.ReadHeader(r)
	if err != nil {
		return nil, err
	}
	id, err := h.Open()
	if err == nil && id.Admins.Operates(admin.Public()) {
		h.AdminSeed = admin.Seed().Reveal()
	}
	return h, err
}

// Restorer is the authority by which a cluster is restored.
type Restorer struct {
	Admin   private.SigningKey
	NewLink bool // Admin is not among the backup's admin keys, and replaces them under a new link
}

// Restore writes a node that continues the cluster of a backup alone. states follows h in the backup, which
// the caller should have verified. Without a Host, the node gets the addresses of the one that made the
// backup. It always gets that node's web settings, because phones are tied to the endpoint's name. After an error
// it has changed nothing.
//
// Errors: Corrupt (the backup), and those of Create.
func Restore(ctx context.Context, s Site, by Restorer, h *backup.Header, states io.Reader) (*Founded, error) {
	id, err := h.Open()
	if err != nil {
		return nil, err
	}
	if host, port, err := net.SplitHostPort(h.PeerAddr); s.Host == "" && err == nil {
		peer, _ := strconv.Atoi(port)
		if s.Port == 0 && len(s.Clients) == 0 {
			s.Clients = h.ClientAddrs
		}
		first := peer - 1
		_, text, _ := net.SplitHostPort(cmp.Or(h.ClientAddrs...))
		if client, err := strconv.Atoi(text); err == nil && client < firstUserPort && first == clientPort {
			first = client
		}
		s.Host, s.Port, s.Name = host, cmp.Or(s.Port, first), cmp.Or(s.Name, h.NodeName)
	}
	c, err := s.config()
	if err != nil {
		return nil, err
	}
	if web := webgate.Defaults(); json.Unmarshal(h.Web, &web) == nil && len(c.validateWeb(web)) == 0 {
		c.Web = web
	}
	lostWeb := mainEndpoint(id.Directory, c.Web.Announcement())
	if lostWeb == c.Web.Announcement() {
		lostWeb = ""
	}
	file := *h.Cluster
	if by.NewLink {
		file = *file.SucceededBy(by.Admin.Public())
		if id.Signed, err = cluster.Resign(&file, id.Signed, by.Admin, id.Node); err != nil {
			return nil, err
		}
	}
	file.Bootstrap = onlyNode(id.Node, c)
	if c.Web.Enabled() {
		file.Bootstrap[0].ClientAddrs = append(slices.Clone(c.Advertise.Client), c.Web.Announcement())
	}
	made, err := s.found(ctx, "restore cluster", c, &file, by.Admin, id.Node, func(n *Node) error {
		cfg := n.clusterConfig(new(dataDir), nil, nil)
		if err := h.ReadSwarms(states, func(w backup.Swarm, state io.Reader) error {
			return cluster.RestoreSwarm(cfg, w.ID, state)
		}); err != nil {
			return err
		}
		if err := cluster.RestoreDirectory(cfg, by.Admin, id.Admin, id.Signed, id.Roster); err != nil || lostWeb == "" {
			return err
		}
		return safefile.Replace(filepath.Join(n.cfg.DataDir, lostWebFile), []byte(lostWeb))
	})
	if err != nil {
		return nil, err
	}
	made.LostWeb = lostWeb
	return made, nil
}
