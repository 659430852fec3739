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
	nameMakers = `pxl|img|vid|mvimg|pano|burst|dji|dsc|win|wp|lrm_export|fb_img|received|signal|photo|video|image|audio|aud|ptt|rec|` +
		`voice|record|recording|whatsapp (?:image|video|audio|ptt|bild)|screenshot|screen ?shot|screenshot from|screencast from|` +
		`screen[ _-]?record(?:ing|er)?|bildschirmfoto(?: vom)?|bildschirmaufnahme|captura de (?:pantalla|tela)|capture d['’](?:é|e\x{301})cran|` +
		`снимок экрана|スクリーンショット|屏幕截图|截屏`
	nameDate   = `(?:19|20)\d\d[-_.]?[01]\d[-_.]?[0-3]\d`
	nameClock  = `(?:[-_ t]?| \pL[\pL\pM]?(?: las)? )[0-2]?\d[-_.:]?[0-5]\d[-_.:]?[0-5]\d(?:[\pZ ]?[ap]m)?`
	nameMillis = `1\d{12}`
	// nameTail is a counter, the camera's mode, the name of an app, or the number of a copy.
	nameTail = `\d*(?:[-_.~][\w.~-]*)?(?: ?\(\d+\))?`
)

// timedName matches a whole name without its extension. A date without a time of day or a counter is more likely a person's.
var timedName = regexp.MustCompile(`(?i)^(?:(?:` + nameMakers + `)[-_ ]?)?(?:` +
	nameDate + `(?:` + nameClock + `|-wa\d+)|` + nameMillis + `)` + nameTail + `$`)

// NameWithoutTime returns a neutral name, such as photo.jpg, in place of one that a device has made of the time of recording. Such
// a name also shows the time zone. Any other name is returned unchanged.
func NameWithoutTime(name string) string {
	extension := path.Ext(name)
	if strings.ContainsAny(extension, " ") || strings.Trim(extension, ".0123456789") == "" {
		extension = "" // a part of the time
	}
	if !timedName.MatchString(strings.TrimSuffix(name, extension)) {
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
