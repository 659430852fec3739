package bundle

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyNodesAreNamed(t *testing.T) {
	node, mailbox := strings.Repeat("ab", 32), strings.Repeat("cd", 32)
	r := newRedactor([]byte(`{"nodes":[{"id":"`+node+`","peer_addr":"192.0.2.1:7701","client_addrs":["[2001:db8::1]:7700"]}],
		"problems":[{"what":"198.51.100.7"}]}`), []byte("join: [192.0.2.2:7702]"))
	harmless := "time=2030-01-02T03:04:05.678+01:00 192.0.2.1:9 192.0.2.2 [2001:db8::1]:7 [::]:7700 v1.8.0 " + node
	for text, want := range map[string]string{
		harmless: harmless,
		"tcp 192.0.2.1:7702->192.0.2.17:4000: reset":        "tcp 192.0.2.1:7702->IP:4000: reset",
		`"a-\u003e198.51.100.7\nann@example.org"`:           `"a-\u003eIP\nEMAIL"`,
		"from=[2001:db8::17]:4000 1:2:3:4:5:6:7:8":          "from=[IP]:4000 IP",
		"::ffff:198.51.100.7":                               "IP:IP",
		"mailbox " + mailbox:                                "mailbox ID",
		`"use starling:join/AbC-_9"`:                        `"use LINK"`,
		`\"https://ann:pw@ca.example:8/acct/7?key=x\": 403`: `\"https://ca.example:8\": 403`,
	} {
		if got := r.redact(text); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNodeThatHangsYieldsItsOtherParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parts, err := Collect(t.Context(), func(ctx context.Context, path string) ([]byte, error) {
			if path == "status" {
				<-ctx.Done()
			}
			return []byte(path), ctx.Err()
		}, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		if err := Write(&file, parts, time.Now()); err != nil || !strings.HasPrefix(file.String(), Header) {
			t.Fatalf("got %.40q, %v; want the header", &file, err)
		}
		archive, err := gzip.NewReader(&file)
		if err != nil {
			t.Fatal(err)
		}
		content, err := io.ReadAll(archive)
		for _, want := range []string{"status.json.error", "deadline exceeded", "debug/goroutines", "debug/cpu?for=1s"} {
			if !bytes.Contains(content, []byte(want)) {
				t.Errorf("the bundle lacks %q: %v", want, err)
			}
		}
	})
}
