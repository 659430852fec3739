package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/starling-swarm/starling/test/upgrade"
)

// builtImage names the image of TestImagesAreBuilt, whose first name passes to that of deploy/testcluster.
const builtImage = "starling/swarmd:e2e"

// offlineHost overrides host.yml, so that its containers have no network. The image is the one of TestImagesAreBuilt,
// which differs from host.yml's own only in the web app's Brotli files.
const offlineHost = `services:
  node: {image: "` + builtImage + `", network_mode: none}
  swarmd: {image: "` + builtImage + `", network_mode: none}
`

// inHostContainer runs "compose run" with host.yml, and returns the output.
func inHostContainer(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	c := new(compose)
	c.find(t)
	if err := exec.Command("docker", "image", "inspect", builtImage).Run(); err != nil {
		t.Fatalf("find the image: %v; run TestImagesAreBuilt too", err)
	}
	override := filepath.Join(t.TempDir(), "offline.yml")
	if err := os.WriteFile(override, []byte(offlineHost), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		cmd := exec.Command(c.tool[0], c.tool[1:]...)
		cmd.Args = append(cmd.Args, "--project-name", project+"-"+strings.ToLower(t.Name()),
			"--file", filepath.Join(c.dir, "host.yml"), "--file", override)
		cmd.Args = append(cmd.Args, args...)
		cmd.Stdin = strings.NewReader(stdin)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("compose %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	defer run("down", "--volumes")
	return run(append([]string{"run", "--rm", "-T"}, args...)...)
}

func TestPublicAuthoritiesAreTrustedInContainers(t *testing.T) {
	if !*containers {
		t.Skip("starts containers; run with -containers")
	}
	t.Parallel() // and so after TestImagesAreBuilt
	probe := filepath.Join(t.TempDir(), "roots")
	mustRun(t, root(t), []string{"CGO_ENABLED=0", "GOOS=linux"}, "go", "build", "-o", probe, "./test/e2e/testdata/roots")
	if err := os.Chmod(probe, 0o755); err != nil { // the node runs as another user
		t.Fatal(err)
	}
	// Let's Encrypt, and the large authorities that sign for push services.
	roots := []string{"ISRG Root X1", "GTS Root R1", "DigiCert Global Root G2", "USERTrust RSA Certification Authority"}
	for _, service := range []string{"node", "swarmd"} {
		trusted := inHostContainer(t, "", "--volume", probe+":/roots:ro", "--entrypoint", "/roots", service)
		for _, name := range roots {
			if !strings.Contains(trusted, "CN="+name+",") {
				t.Errorf("service %s does not trust %s", service, name)
			}
		}
	}
}

// A backup from a pipe needs a temporary file, although the container is read-only.
func TestPipedBackupIsReadInContainers(t *testing.T) {
	if !*containers {
		t.Skip("starts a container; run with -containers")
	}
	t.Parallel() // and so after TestImagesAreBuilt
	dir := upgrade.Unpack(t, "private/"+upgrade.SixthRelease)
	backup, err := os.ReadFile(filepath.Join(dir, "club.backup"))
	if err != nil {
		t.Fatal(err)
	}
	out := inHostContainer(t, string(backup), "--volume", filepath.Join(dir, "cluster", "node-1")+":/keys:ro", "swarmd",
		"backup", "restore", "-", "--identity", "/keys/backup.key", "--out", "/node", "--owner", "65532:65532")
	if want := `Restored cluster "fixture"`; !strings.Contains(out, want) {
		t.Errorf("got %q, want %q in it", out, want)
	}
}

func TestHostRefusesFaultsInContainers(t *testing.T) {
	if !*containers {
		t.Skip("starts a container; run with -containers")
	}
	t.Parallel() // and so after TestImagesAreBuilt
	dir := t.TempDir()
	mustRun(t, dir, nil, binary(t, "swarmd"), "init", "--cluster", "club", "--nodes", "3", "--for", "compose", "--out", dir)
	out := inHostContainer(t, "", "--volume", filepath.Join(dir, "node-1", "swarmd.yaml")+":/node/swarmd.yaml:ro", "node",
		"config", "explain", "test_faults", "--json")
	if want := `"key":"test_faults","value":false`; !strings.Contains(out, want) {
		t.Errorf("got %q, want %q in it", out, want)
	}
}
