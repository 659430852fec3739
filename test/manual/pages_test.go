package manual

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	table "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
)

var repository = os.DirFS("../..")

// A page is the parsed form of a Markdown file.
type page struct {
	anchors []string
	links   []string
	bold    []string
	rows    [][]string // of all tables, without their headers
}

var (
	notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)
	htmlImage   = regexp.MustCompile(`<img src="([^"]+)"`)
)

func parse(source []byte) *page {
	p := new(page)
	var visit func(ast.Node)
	visit = func(n ast.Node) {
		switch n := n.(type) {
		case *ast.Heading:
			p.addAnchor(plainText(n, source))
		case *ast.Link:
			p.links = append(p.links, string(n.Destination))
		case *ast.Image:
			p.links = append(p.links, string(n.Destination))
		case *ast.Emphasis:
			if n.Level == 2 {
				p.bold = append(p.bold, plainText(n, source))
			}
		case *table.TableRow:
			var row []string
			for cell := n.FirstChild(); cell != nil; cell = cell.NextSibling() {
				row = append(row, plainText(cell, source))
			}
			p.rows = append(p.rows, row)
		}
		for child := n.FirstChild(); child != nil; child = child.NextSibling() {
			visit(child)
		}
	}
	visit(goldmark.New(goldmark.WithExtensions(extension.Table)).Parser().Parse(text.NewReader(source)))
	for _, m := range htmlImage.FindAllSubmatch(source, -1) {
		p.links = append(p.links, string(m[1]))
	}
	return p
}

// addAnchor derives a heading's anchor as GitHub does.
func (p *page) addAnchor(heading string) {
	base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	anchor := base
	for i := 1; slices.Contains(p.anchors, anchor); i++ {
		anchor = fmt.Sprintf("%s-%d", base, i)
	}
	p.anchors = append(p.anchors, anchor)
}

func plainText(n ast.Node, source []byte) string {
	var s strings.Builder
	if leaf, ok := n.(*ast.Text); ok {
		s.Write(leaf.Value(source))
		if leaf.SoftLineBreak() {
			s.WriteByte(' ')
		}
	}
	for child := n.FirstChild(); child != nil; child = child.NextSibling() {
		s.WriteString(plainText(child, source))
	}
	return s.String()
}

func read(t *testing.T, tree fs.FS, name string) []byte {
	t.Helper()
	content, err := fs.ReadFile(tree, name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// files lists the files with one of the extensions, except the output of builds and test clusters.
func files(t *testing.T, tree fs.FS, extensions ...string) (names []string) {
	t.Helper()
	err := fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && slices.Contains([]string{".git", "bin", "deploy/compose/out"}, name):
			return fs.SkipDir
		case e.Type().IsRegular() && slices.Contains(extensions, path.Ext(name)):
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func pages(t *testing.T, tree fs.FS) map[string]*page {
	t.Helper()
	all := make(map[string]*page)
	for _, name := range files(t, tree, ".md") {
		all[name] = parse(read(t, tree, name))
	}
	return all
}
