package process

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// programExtensions are those that a desktop runs, installs, mounts or follows, on any system.
var programExtensions = strings.Fields(`action apk app appimage applescript application appinstaller appref-ms appx
	appxbundle bash bat bin chm cmd com command cpl csh deb desktop diagcab directory dll dmg docm elf exe fileloc
	fish flatpak flatpakref flatpakrepo gadget hta img inetloc inf iqy iso jar jnlp js jse ksh library-ms lnk mpkg
	mobileconfig msc msi msix msixbundle msp pif pkg pl pptm ps1 psm1 py pyc pyw pyz pyzw rb rdp reg rpm run scf
	scpt scr sct search-ms settingcontent-ms sh snap tcl terminal tool url vb vbe vbs vhd vhdx webloc workflow ws
	wsc wsf wsh xll xlsm zsh`)

// programStart matches the first bytes of scripts, executables and launchers. Desktops look at them too.
var programStart = regexp.MustCompile(`^(#!|\x7fELF|MZ)|(?m)^\s*\[(Desktop Entry|InternetShortcut)\]`)

// machO lists the first bytes of macOS executables.
var machO = []string{"\xcf\xfa\xed\xfe", "\xce\xfa\xed\xfe", "\xca\xfe\xba\xbe"}

// IsProgram reports whether opening a file could run code, judging by its name and its first bytes.
func IsProgram(path string) bool {
	extension := strings.TrimPrefix(filepath.Ext(strings.TrimRight(strings.ToLower(path), ". ")), ".")
	f, err := os.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	head := make([]byte, 4096)
	_, _ = f.Read(head)
	return slices.Contains(programExtensions, extension) || programStart.Match(head) ||
		slices.Contains(machO, string(head[:4]))
}
