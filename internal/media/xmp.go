package media

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const adobeGainMap = "http://ns.adobe.com/hdr-gain-map/1.0/"

// maxXMP is the part of a packet that is parsed, in bytes. Nested elements take many times their size in memory, and a
// gain map's packet has a few kilobytes.
const maxXMP = 256 << 10

// gainPrefixes maps the XMP namespaces that describe an HDR gain map to their usual prefixes.
var gainPrefixes = map[string]string{adobeGainMap: "hdrgm",
	"http://ns.apple.com/HDRGainMap/1.0/": "HDRGainMap", "http://ns.apple.com/pixeldatainfo/1.0/": "apdi"}

// simple matches the names and values of those namespaces, which need no escaping.
var simple = regexp.MustCompile(`^[\w.:+-]{1,80}$`)

// An xmpProp is a property with one value, or one for each colour channel.
type xmpProp struct {
	name   xml.Name
	values []string
}

type xmpProps []xmpProp

// readXMP returns the gain map properties of an XMP packet, and notes what else it holds.
func readXMP(packet []byte, found *findings) (props xmpProps) {
	if bytes.Contains(packet, []byte("GPSL")) {
		found.note(foundLocation)
	}
	found.note(foundOther)
	add := func(name xml.Name, value string) {
		if gainPrefixes[name.Space] == "" || !simple.MatchString(name.Local) || !simple.MatchString(value) {
			return
		}
		i := slices.IndexFunc(props, func(p xmpProp) bool { return p.name == name })
		if i < 0 && len(props) < 32 {
			props = append(props, xmpProp{name, []string{value}})
		} else if i >= 0 && len(props[i].values) < 3 {
			props[i].values = append(props[i].values, value)
		}
	}
	var open xml.Name // the property whose element is open
	for d := xml.NewDecoder(bytes.NewReader(packet[:min(len(packet), maxXMP)])); ; {
		token, err := d.Token()
		if err != nil {
			return props
		}
		switch t := token.(type) {
		case xml.StartElement:
			for _, a := range t.Attr {
				add(a.Name, a.Value)
			}
			if gainPrefixes[t.Name.Space] != "" {
				open = t.Name
			}
		case xml.CharData:
			add(open, strings.TrimSpace(string(t)))
		case xml.EndElement:
			if t.Name == open {
				open = xml.Name{}
			}
		}
	}
}

// packet returns XMP with the properties. If gainMapSize is not 0, it also lists a gain map of that many bytes
// behind the picture, as Ultra HDR does.
func (props xmpProps) packet(gainMapSize int) []byte {
	var attrs, elements string
	for _, p := range props {
		prefix := gainPrefixes[p.name.Space]
		if declaration := fmt.Sprintf(" xmlns:%s=%q", prefix, p.name.Space); !strings.Contains(attrs, declaration) {
			attrs += declaration
		}
		switch name := prefix + ":" + p.name.Local; {
		case len(p.values) > 1:
			elements += fmt.Sprintf("<%s><rdf:Seq><rdf:li>%s</rdf:li></rdf:Seq></%[1]s>", name,
				strings.Join(p.values, "</rdf:li><rdf:li>"))
		case p.name.Space == adobeGainMap: // Android reads only attributes, and Apple writes elements
			attrs += fmt.Sprintf(" %s=%q", name, p.values[0])
		default:
			elements += fmt.Sprintf("<%s>%s</%[1]s>", name, p.values[0])
		}
	}
	if gainMapSize > 0 {
		const item = `<rdf:li rdf:parseType="Resource"><Container:Item Item:Mime="image/jpeg" %s/></rdf:li>`
		attrs += ` xmlns:Container="http://ns.google.com/photos/1.0/container/"` +
			` xmlns:Item="http://ns.google.com/photos/1.0/container/item/"`
		elements += fmt.Sprintf("<Container:Directory><rdf:Seq>"+item+item+"</rdf:Seq></Container:Directory>",
			`Item:Semantic="Primary"`, fmt.Sprintf(`Item:Semantic="GainMap" Item:Length="%d"`, gainMapSize))
	}
	return []byte(`<x:xmpmeta xmlns:x="adobe:ns:meta/">` +
		`<rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#"><rdf:Description rdf:about=""` +
		attrs + ">" + elements + "</rdf:Description></rdf:RDF></x:xmpmeta>")
}

// isGainMap reports whether the properties are those of a gain map, and not of a depth map or a matte.
func (props xmpProps) isGainMap() bool {
	return slices.ContainsFunc(props, func(p xmpProp) bool {
		return gainPrefixes[p.name.Space] != "apdi" || strings.HasSuffix(p.values[0], "hdrgainmap")
	})
}
