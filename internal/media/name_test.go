package media

import "testing"

func TestNamesThatDevicesMakeOfTheTimeAreReplaced(t *testing.T) {
	for name, want := range map[string]string{
		"PXL_20260314_023012345.jpg": "photo.jpg", "PXL_20260314_023012345.MP.jpg": "photo.jpg", "IMG_20260314_023012_HDR~2.jpg": "photo.jpg",
		"20260314_023012 (1).HEIC": "photo.HEIC", "VID_20260314_023012.mp4": "video.mp4", "IMG-20260314-WA0001.jpg": "photo.jpg",
		"P_20260314_023012_vHDR_Auto.jpg": "photo.jpg", "IMG20260314023012.jpg": "photo.jpg", "DJI_20260314023012_0001_D.JPG": "photo.JPG", "1773455412345.jpg": "photo.jpg",
		"Screenshot_20260314-023012_Chrome.png": "photo.png", "Screenshot 2026-03-14 at 2.30.12\u202fAM.png": "photo.png",
		"Bildschirmfoto 2026-03-14 um 02.30.12.png": "photo.png", "WhatsApp Image 2026-03-14 at 02.30.12.jpeg": "photo.jpeg",
		"signal-2026-03-14-023012.jpg": "photo.jpg", "photo_2026-03-14_02-30-12.jpg": "photo.jpg", "2026-03-14 02.30.12": "photo",
		"voice 2026-03-14 02.30.12.ogg": "audio.ogg", "Recording_20260314_023012.m4a": "audio.m4a",
	} {
		if got := NameWithoutTime(name); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	for _, name := range []string{"holiday.jpg", "party 2026-03-14.jpg", "2026-03-14.jpg", "20260314_party.jpg", "IMG_1234.JPG",
		"20260314_023012_Grandmas_birthday.jpg", "IMG_20260314_023012_Anna.jpg",
		"invoice_20260314_023012.png", "20260314_023012 Anna at the lake.jpg", "4006381333931.jpg", ".jpg", ""} {
		if got := NameWithoutTime(name); got != name {
			t.Errorf("%q: got %q, want it unchanged", name, got)
		}
	}
}
