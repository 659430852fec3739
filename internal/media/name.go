package media

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// The parts of the names that cameras, recorders and messengers make of the time.
const (
	// nameMakers are the words that such a name can begin with.
	nameMakers = `pxl|p|v|img|vid|mvimg|pano|burst|dji|dsc|win|wp|lrm_export|fb_img|received|signal|photo|video|image|audio|aud|ptt|rec|` +
		`voice|record|recording|whatsapp (?:image|video|audio|ptt|bild)|screenshot|screen ?shot|screenshot from|screencast from|` +
		`screen[ _-]?record(?:ing|er)?|bildschirmfoto(?: vom)?|bildschirmaufnahme|captura de (?:pantalla|tela)|capture d['’](?:é|e\x{301})cran|` +
		`снимок экрана|スクリーンショット|屏幕截图|截屏`
	nameDate   = `(?:19|20)\d\d[-_.]?[01]\d[-_.]?[0-3]\d`
	nameClock  = `(?:[-_ t]?| \pL[\pL\pM]?(?: las)? )[0-2]?\d[-_.:]?[0-5]\d[-_.:]?[0-5]\d(?:[\pZ ]?[ap]m)?`
	nameMillis = `1\d{12}`
	// nameTail has counters, the camera's modes, and the number of a copy. Any other word is a person's.
	nameTail  = `\d*(?:[-_.~](?:\d+|` + nameModes + `)\d*)*(?: ?\(\d+\))?`
	nameModes = `[a-z]|[a-z]?hdr|mp|ll|ls|ts|top|raw|pro|ios|auto|night|portrait|pano|photosphere|bokeh|burst|cover|motion|` +
		`long_exposure|action_pan|original|edit|edited|exported`
)

// timedName matches a whole name without its extension. A date without a time of day or a counter is more likely a person's.
var timedName = regexp.MustCompile(`(?i)^(?:(?:` + nameMakers + `)[-_ ]?)?(?:` +
	nameDate + `(?:` + nameClock + `|-wa\d+)|` + nameMillis + `)` + nameTail + `$`)

// androidScreenshot matches a name that ends with that of an app.
var androidScreenshot = regexp.MustCompile(`^Screenshot_` + nameDate + nameClock + `[-_].*$`)

// NameWithoutTime returns a neutral name, such as photo.jpg, in place of one that a device has made of the time of recording. Such
// a name also shows the time zone. Any other name is returned unchanged.
func NameWithoutTime(name string) string {
	extension := path.Ext(name)
	if strings.ContainsAny(extension, " ") || strings.Trim(extension, ".0123456789") == "" {
		extension = "" // a part of the time
	}
	if base := strings.TrimSuffix(name, extension); !timedName.MatchString(base) && !androidScreenshot.MatchString(base) {
		return name
	}
	switch ending := strings.ToLower(extension); {
	case slices.Contains([]string{".mp4", ".mov", ".m4v", ".3gp"}, ending):
		return "video" + extension
	case slices.Contains([]string{".m4a", ".ogg", ".oga", ".opus", ".wav"}, ending):
		return "audio" + extension
	}
	return "photo" + extension
}
