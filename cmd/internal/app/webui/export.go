package webui

import (
	"io"
	"mime"
	"net/http"

	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/ident"
)

// serveExport serves a conversation as a ZIP file with a web page and the attachments.
func serveExport(k *call, w http.ResponseWriter, r *http.Request) {
	peer, err := ident.ParsePeer(r.PathValue("id"))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	offerDownload(w, "Starling chat "+peer.Short()+".zip")
	if err := k.svc.ExportArchive(k.ctx, peer, w); err != nil && r.Context().Err() == nil {
		k.toast(k.T("The export is incomplete. {cause}", "cause", k.tab.describe(err)))
	}
}

// serveClusterFile serves the file from which a new host can continue the cluster.
func serveClusterFile(k *call, w http.ResponseWriter) {
	export, err := k.svc.ExportCluster(k.ctx, sessionapi.NoParams{})
	if err != nil {
		http.Error(w, k.tab.describe(err), http.StatusInternalServerError)
		return
	}
	offerDownload(w, "starling-server.json")
	_, _ = io.WriteString(w, export.File) // the browser reports a broken download
}

func offerDownload(w http.ResponseWriter, name string) {
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
}
