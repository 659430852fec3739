package main

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/testkit/testenv"
)

// unpack returns the files of a bundle by their base names. It also decompresses the profiles.
func unpack(t *testing.T, bundle string) map[string]string {
	t.Helper()
	gunzip := func(r io.Reader) io.Reader {
		plain, err := gzip.NewReader(r)
		if err != nil {
			t.Fatal(err)
		}
		return plain
	}
	files := make(map[string]string)
	archive := tar.NewReader(gunzip(strings.NewReader(bundle)))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		} else if err != nil {
			t.Fatal(err)
		}
		var file io.Reader = archive
		if strings.HasSuffix(header.Name, ".pprof") {
			file = gunzip(file)
		}
		data, err := io.ReadAll(file)
		if err != nil {
			t.Fatal(err)
		}
		files[filepath.Base(header.Name)] = string(data)
	}
}

// spellings returns the start of a secret in the forms in which a program might print it.
func spellings(secret []byte) []string {
	start := secret[:9]
	return []string{string(start), hex.EncodeToString(start), base64.StdEncoding.EncodeToString(start),
		base64.URLEncoding.EncodeToString(start), strings.Trim(fmt.Sprint(start), "[]"),
		fmt.Sprintf("%#x, %#x, %#x, %#x", start[0], start[1], start[2], start[3])}
}

func TestDebugBundleHasNoSecrets(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const marker, userAddress = "zebedee", "127.77.88.99"
	o, port := idleOperator(t), testenv.Ports(t, 4)
	o.wants("", "create", "--cluster", "club", "--host", "127.0.0.1", "--port", fmt.Sprint(port), "--out", o.home, "--prepare")
	o.env = []string{"SWARMD_CONFIG=" + filepath.Join(o.home, "swarmd.yaml")}
	file := filepath.Join(t.TempDir(), "report.tar.gz")
	o.refuses(cli.ExitNetwork, "swarmd run", "debug", "bundle", "--out", file)
	if exists(file) {
		t.Error("there is a bundle of a node that does not run")
	}
	o.runs("run", "--log.level", "debug", "--web.email", marker+"@example.org", "--web.acme", "https://ca.invalid/"+marker)
	o.until(func(s string) bool { return strings.Contains(s, ": ready") })

	link := regexp.MustCompile(`starling:\S+`)
	invitation := link.FindString(o.wants("starling:", "invite", "create", "--label", marker))
	token := link.FindString(o.wants("starling:", "join-token", "create"))
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(userAddress)}}
	user, _, err := client.Create(o.ctx, client.Config{Dir: t.TempDir(), Invitation: invitation, Label: marker,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) }}, marker)
	must(err)
	defer user.Close()
	for i := range 4 { // the user mistakes each port for a web server
		conn, err := dialer.Dial("tcp", fmt.Sprint("127.0.0.1:", port+i))
		must(err)
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
		conn.Close()
	}

	var list struct{ Users []struct{ ID string } }
	must(json.Unmarshal([]byte(o.wants(marker, "user", "list", "--json")), &list))
	id := user.Account().ID
	mailbox, err := account.MailboxOf(id, user.Account().Cluster)
	must(err)
	secrets := slices.Concat([]string{marker, userAddress, list.Users[0].ID, invitation[len(invitation)-20:], token[len(token)-20:]},
		spellings(id[1:]), spellings(mailbox[:]))
	for _, name := range []string{"node.key", "admin.key", "cluster.secret"} {
		text, err := os.ReadFile(filepath.Join(o.home, name))
		must(err)
		key, _ := hex.DecodeString(strings.TrimSpace(string(text)))
		if block, _ := pem.Decode(text); block != nil {
			key = block.Bytes[len(block.Bytes)-ed25519.SeedSize:]
			secrets = append(secrets, base64.StdEncoding.EncodeToString(block.Bytes))
		}
		secrets = append(secrets, spellings(key)...)
	}

	files := unpack(t, o.wants("saved", "debug", "bundle", "--out", "-", "--cpu-time", "10ms"))
	for name, want := range map[string]string{"status.json": `"users":1`, "config.yaml": "level: debug", "log.txt": "from=IP:",
		"metrics.txt": "swarmd_requests_total", "goroutines.txt": "serveAdmin", "heap.pprof": "inuse_space", "cpu.pprof": "samples"} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s lacks %q: %.2000s", name, want, files[name])
		}
	}
	for name, content := range files {
		for _, secret := range secrets {
			if strings.Contains(content, secret) {
				t.Errorf("%s contains %q", name, secret)
			}
		}
	}
	must(json.Unmarshal([]byte(files["status.json"]), new(node.Status)))

	for range 2 {
		o.wants(`"missing":[]`, "debug", "bundle", "--out", file, "--cpu-time", "0", "--json")
	}
	o.refuses(cli.ExitFailed, "is not a debug bundle", "debug", "bundle", "--out", filepath.Join(o.home, "admin.key"))
	o.refuses(cli.ExitUsage, "--cpu-time", "debug", "bundle", "--cpu-time", "1h")
}
