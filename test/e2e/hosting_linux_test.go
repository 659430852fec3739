package e2e

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

var packages = flag.String("packages", "", "`DIR` with the output of deploy/package.sh, for TestHostingGuide")

// placeholders are the words of the guide that stand for something that an earlier command printed.
var placeholders = map[string]*regexp.Regexp{
	"INVITATION": regexp.MustCompile(`starling:invite/\S+`),
	"TOKEN":      regexp.MustCompile(`starling:join/\S+`),
	"LINK":       regexp.MustCompile(`starling:cluster/\S+`),
	"ALICE":      regexp.MustCompile(`\b05[0-9a-f]{64}\b`),
}

// remotePath matches the beginning of a path on another machine, in a command of scp.
var remotePath = regexp.MustCompile(`\w+\.test:`)

// hostingGuide types the commands of docs/host/hosting.md.
type hostingGuide struct {
	sections map[string][][]string // by heading: line, machine, command; deleted once typed
	machines map[string]*machine
	words    map[string]string
}

func readHostingGuide(t *testing.T) *hostingGuide {
	text, err := os.ReadFile(filepath.Join(root(t), "docs/host/hosting.md"))
	if err != nil {
		t.Fatal(err)
	}
	g := &hostingGuide{sections: make(map[string][][]string), words: make(map[string]string)}
	for section := range strings.SplitSeq(string(text), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		if lines := regexp.MustCompile(`(?m)^(\w+)\$ (.*)`).FindAllStringSubmatch(section, -1); lines != nil {
			g.sections[heading] = lines
		}
	}
	return g
}

// follow types the commands of a section, and returns what the last one printed.
func (g *hostingGuide) follow(t *testing.T, heading string) (out string) {
	t.Helper()
	if g.sections[heading] == nil {
		t.Fatalf("docs/host/hosting.md has no commands under %q", heading)
	}
	for _, line := range g.sections[heading] {
		command := strings.ReplaceAll(strings.TrimPrefix(line[2], "sudo "), ".example.net", ".test")
		for word, value := range g.words {
			command = strings.ReplaceAll(command, " "+word, " "+value)
		}
		if line[1] == "laptop" { // a directory within the one that all machines share
			command = "mkdir -p laptop && cd laptop && " + remotePath.ReplaceAllString(strings.TrimPrefix(command, "s"), "../")
		}
		out = g.machines[line[1]].must(t, command)
		t.Logf("%s\n%s", line[0], out)
		for word, pattern := range placeholders {
			if value := pattern.FindString(out); value != "" && (word != "ALICE" || g.words[word] == "") {
				g.words[word] = value
			}
		}
	}
	delete(g.sections, heading)
	return out
}

func TestHostingGuide(t *testing.T) {
	if *packages == "" {
		t.Skip("needs -packages DIR; run .ci/long package")
	}
	shared := t.TempDir()
	mustRun(t, shared, nil, "sh", "-c", `cp "$0"/*_"$1".deb .`, *packages, runtime.GOARCH)
	g := readHostingGuide(t)
	g.machines = startMachines(t, shared, "a", "b", "c", "d", "bob", "carol")
	a, b, c, d := g.machines["a"], g.machines["b"], g.machines["c"], g.machines["d"]
	bob, carol := g.machines["bob"], g.machines["carol"]
	g.machines["laptop"] = bob
	a.must(t, "mkdir /mnt/backups") // all machines share /mnt
	bob.must(t, "dpkg -i sessionctl_*.deb")
	carol.must(t, "dpkg -i sessionctl_*.deb")

	const first = "From an empty machine to a first message"
	founder := 0
	for _, line := range g.sections[first] {
		if line[1] == "a" {
			founder++
		}
	}
	if founder > 5 {
		t.Errorf("the founder types %d commands, want at most 5", founder)
	}
	if out := g.follow(t, first); !strings.Contains(out, "hello") {
		t.Fatalf("Alice received %q, want Bob's message", out)
	}
	a.must(t, `swarmd --version | tr - '~' | grep -F "swarmd $(dpkg-query -Wf '${Version}' swarmd) "`)
	a.await(t, "stat -c %U:%a /etc/swarmd/admin.key /etc/swarmd/node.key", 0, "root:600\nswarmd:600\n")
	a.must(t, "dpkg -L swarmd | grep -x /usr/share/man/man8/swarmd-create.8.gz")
	a.must(t, "dpkg -L swarmd | grep -x /usr/share/doc/swarmd/docs/host/hosting.md")
	a.must(t, "bash -n /usr/share/bash-completion/completions/swarmd")
	a.await(t, "swarmd create --cluster other --host a.test", 1, "was left as it is")
	carol.await(t, "sessionctl init --name Carol --invite "+g.words["INVITATION"], 4, "used")

	g.follow(t, "Users")
	revoked := "sessionctl send " + g.words["ALICE"] + " hello"
	carol.await(t, revoked, 4, "left the club")

	g.follow(t, "More operators")
	a.await(t, "swarmd status", 0, "paths have two relays") // it has grown
	for _, port := range [][2]string{{"tcp", "7701"}, {"udp", "7702"}, {"tcp", "7700"}, {"udp", "7700"}} {
		c.must(t, `nft "add table inet wall; add chain inet wall in { type filter hook input priority 0; }
			add rule inet wall in $1 dport $2 drop"`, port[:]...)
		blocked := strings.ToUpper(port[0]) + " port " + port[1]
		c.await(t, "swarmd check", 3, blocked)
		a.await(t, "swarmd status", 0, blocked)
		c.must(t, "nft delete table inet wall")
	}

	g.follow(t, "Upgrade")
	a.await(t, "swarmd status", 0, "no problems")
	b.must(t, "systemctl disable --now swarmd")
	bob.must(t, `sessionctl --timeout 2m send "$1" "while b is down"`, g.words["ALICE"])

	g.follow(t, "A second admin")
	a.must(t, "swarmd invite create --label dave --admin-key bob.key")

	g.follow(t, "Backup")
	a.must(t, "cp -r /run/home alice")
	for _, m := range []*machine{a, b, c} {
		m.destroy()
	}
	g.follow(t, "Restore")
	d.must(t, "test ! -e /etc/swarmd/backup.key")
	d.must(t, "dpkg -i sessionctl_*.deb && cp -rT alice /run/home")
	d.await(t, "sessionctl receive --cluster "+g.words["LINK"], 0, "while b is down")
	bob.must(t, `sessionctl send "$1" "after the restore"`, g.words["ALICE"]) // the link is needed only once
	d.await(t, "sessionctl receive", 0, "after the restore")
	carol.await(t, revoked+" --cluster "+g.words["LINK"], 4, "left the club")
	d.must(t, "dpkg --purge swarmd && test -s /etc/swarmd/node.key -a ! -e /run/swarmd.pid")

	for heading := range g.sections {
		t.Errorf("the commands under %q were not run", heading)
	}
}
