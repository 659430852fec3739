package e2e

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/swarmtest"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

func check(t *testing.T, what string, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
}

// userAddress is the source address of the clients. No node has it.
var userAddress = net.IPv4(127, 77, 88, 99)

// invitedUser runs a new account that connects from userAddress.
func invitedUser(ctx context.Context, t *testing.T, cluster *swarmtest.Cluster, name string) *client.Client {
	t.Helper()
	link, err := cluster.Invite(ctx, "a label")
	check(t, "invite", err)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: userAddress}}
	c, _, err := client.Create(ctx, client.Config{Dir: t.TempDir(), Invitation: link, Label: name + "-device",
		Dial: func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) },
	}, name)
	check(t, "create "+name, err)
	running, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- c.Run(running) }()
	t.Cleanup(func() {
		stop()
		check(t, "close "+name, errors.Join(<-ended, c.Close()))
	})
	return c
}

func TestNodesKeepNothingThatNamesAUser(t *testing.T) {
	testenv.Long(t)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, "create log", err)
	t.Cleanup(func() { log.Close() })
	cluster := swarmtest.Start(t, node.EmbeddedConfig{Nodes: 3, Swarms: 1, InviteOnly: true, Dir: t.TempDir(),
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	check(t, "make names cheap", cluster.SetLimit(ctx, "name-stamp-bits", 1))
	// Every name and text begins with the marker.
	const marker = "zebedee"
	alice, bob := invitedUser(ctx, t, cluster, marker+"-a"), invitedUser(ctx, t, cluster, marker+"-b")
	err = alice.Username(marker).Claim(ctx, nil)
	check(t, "claim username", err)
	to, err := bob.ResolvePeer(ctx, "@"+marker)
	check(t, "resolve username", err)
	sent, err := bob.Send(ctx, to, client.Outgoing{Text: marker,
		Files: []client.File{{Name: marker, Data: strings.NewReader(marker)}}})
	check(t, "send", err)
	_, err = bob.Wait(ctx, sent.ID, client.StateStored)
	check(t, "wait", err)
	group, err := bob.CreateGroup(ctx, client.GroupInfo{Name: new(marker)}, "")
	check(t, "create group", err)
	check(t, "add member", bob.Group(group.ID).Add(ctx, 0, alice.Account().ID))
	sent, err = bob.Send(ctx, group.ID, client.Outgoing{Text: marker})
	check(t, "send to group", err)
	_, err = bob.Wait(ctx, sent.ID, client.StateStored)
	check(t, "wait", err)
	// A failed handshake is a likely occasion to log an address.
	garbage, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: userAddress}}).Dial("tcp", cluster.Nodes()[0].ClientAddr)
	check(t, "dial", err)
	_, _ = garbage.Write([]byte("not a handshake\r\n\r\n"))
	_, _ = io.Copy(io.Discard, garbage)
	garbage.Close()

	places := map[string][]byte{}
	places["backup"], err = cluster.SaveBackup(ctx)
	check(t, "save backup", err)
	for _, n := range cluster.Nodes() {
		for _, page := range []string{"/", "/metrics", "/status.json", "/readyz?verbose"} {
			resp, err := http.Get("http://" + n.OpsAddr + page)
			check(t, "get "+page, err)
			places[n.OpsAddr+page], err = io.ReadAll(resp.Body)
			check(t, "read "+page, errors.Join(err, resp.Body.Close()))
		}
	}
	places["log"], err = os.ReadFile(log.Name())
	check(t, "read log", err)
	check(t, "read disks", filepath.WalkDir(cluster.Dir(), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			places[path], _ = os.ReadFile(path) // a running node may have deleted it
		}
		return nil
	}))

	// Four raw bytes alone would occur by chance in this much ciphertext, so the IPv4 address has its IPv6 prefix.
	secrets := []string{marker, userAddress.String(), string(userAddress.To16()), string(group.ID[1:]),
		group.ID.String()[2:18]}
	for _, c := range []*client.Client{alice, bob} {
		id := c.Account().ID
		secrets = append(secrets, string(id[1:]), id.String()[2:18], base64.StdEncoding.EncodeToString(id[:15]))
	}
	mailbox, err := account.MailboxOf(alice.Account().ID, alice.Account().Cluster)
	check(t, "derive mailbox", err)
	withMailbox := 0
	for where, data := range places {
		if bytes.Contains(data, mailbox[:]) {
			withMailbox++
		}
		for _, secret := range secrets {
			if bytes.Contains(data, []byte(secret)) {
				t.Errorf("%s contains %q", where, secret)
			}
		}
	}
	if !bytes.Contains(places["backup"], mailbox[:]) || withMailbox < 2 || len(places["log"]) == 0 {
		t.Error("the search is blind: it must find the mailbox in the backup and on a disk, and the log must have lines")
	}
}
