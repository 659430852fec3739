package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestImagesHaveTheTestedGo(t *testing.T) {
	read := func(name string) string {
		b, err := os.ReadFile(filepath.Join("..", "..", name))
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	want := regexp.MustCompile(`(?m)^go (\S+)`).FindStringSubmatch(read("go.mod"))[1]
	for _, name := range []string{".github/workflows/gate.yml", "deploy/compose/Dockerfile", "deploy/compose/docker-compose.yml",
		"deploy/compose/host.yml"} {
		images := regexp.MustCompile(`golang:?([0-9.]*)`).FindAllStringSubmatch(read(name), -1)
		if len(images) == 0 {
			t.Errorf("%s names no image of Go", name)
		}
		for _, image := range images {
			if image[1] != want {
				t.Errorf("%s: got the image %s, want golang:%s as in go.mod", name, image[0], want)
			}
		}
	}
}
