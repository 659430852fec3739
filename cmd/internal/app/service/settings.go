package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/picture"
	"github.com/starling-swarm/starling/cmd/internal/app/refs"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/fault"
	"github.com/starling-swarm/starling/internal/reason"
	"github.com/starling-swarm/starling/internal/text/locale"
	"github.com/starling-swarm/starling/internal/transport/proxy"
)

// A preference is a setting of this device only.
type preference struct {
	name, fallback, about string
	values                []string // nil: any
}

// proxySetting is the preference that the client itself stores and applies.
const proxySetting = "proxy"

// LanguageSetting is the preference for the language of the graphical client: auto, or the tag of a catalog.
const LanguageSetting = "language"

func languageValues() string {
	values := "auto"
	for _, l := range locale.Languages() {
		values += ", " + l.Tag
	}
	return values
}

var preferences = []preference{
	{"pictures", "auto", "how to draw pictures in the terminal: auto, " + strings.Join(picture.Ways(), ", "),
		append([]string{"auto"}, picture.Ways()...)},
	{"player", "", `command that plays voice messages and calls, such as "mpv --no-video"`, nil},
	{"bell", "off", `ring the terminal bell for a message that "chat" is not showing: on, off`,
		[]string{"on", "off"}},
	{"notify", "off", `desktop notification for a message that "chat" is not showing: off, new, name`,
		[]string{"off", "new", "name"}},
	{"links", "off", "add link previews to your messages; the site learns your IP address and when you " +
		"write: on, off", []string{"on", "off"}},
	{proxySetting, "off", "connect only through this socks5, socks5h, http or https proxy: a URL, off", nil},
	{downloadSetting, "", `largest file that the app, "chat" and a daemon download unasked, and "bot run" once this is set: ` +
		"a size, off, default", nil},
	{LanguageSetting, "auto", "language of the graphical client; auto follows the browser: " + languageValues(), nil},
	{"recorder", "", `command for "record" and calls; it writes Ogg Opus to stdout until interrupted`,
		nil},
}

func findPreference(name string) (preference, bool) {
	i := slices.IndexFunc(preferences, func(p preference) bool { return p.name == name })
	if i < 0 {
		return preference{}, false
	}
	return preferences[i], true
}

func (p preference) read(ctx context.Context, c *client.Client) (sessionapi.Setting, error) {
	value, err := c.Preference(ctx, p.name)
	switch p.name {
	case proxySetting:
		value, err = c.KeptProxy()
	case downloadSetting:
		value, err = downloadSizeText(ctx, c)
	}
	value = cmp.Or(value, p.fallback)
	return sessionapi.Setting{Name: p.name, On: value != "" && value != "off", Value: value, Here: true,
		About: p.about}, err
}

// SettingNames returns the names of all account and device settings.
func SettingNames() []string {
	names := client.SettingNames()
	for _, p := range preferences {
		names = append(names, p.name)
	}
	return names
}

// SettingText formats the value of a setting for people.
func SettingText(s sessionapi.Setting) string {
	switch {
	case s.Here:
		return cmp.Or(s.Value, "not set")
	case s.On:
		return "on"
	}
	return "off"
}

// ListSettings returns the account's settings, followed by this device's.
func (s *Service) ListSettings(ctx context.Context,
	_ sessionapi.NoParams) (out sessionapi.Settings, err error) {
	c, err := s.sess.OpenCached(ctx)
	if err != nil {
		return out, err
	}
	shared, err := c.Settings(ctx)
	if err != nil {
		return out, err
	}
	for _, v := range shared {
		out.Settings = append(out.Settings, sessionapi.Setting{Name: v.Name, On: v.On, About: v.About})
	}
	for _, p := range preferences {
		v, err := p.read(ctx, c)
		if err != nil {
			return out, err
		}
		out.Settings = append(out.Settings, v)
	}
	return out, nil
}

// GetSetting returns one setting. It does not connect for a setting of this device.
func (s *Service) GetSetting(ctx context.Context,
	r sessionapi.NameRequest) (out sessionapi.Setting, err error) {
	if p, ok := findPreference(r.Name); ok {
		c, err := s.sess.Open(ctx)
		if err != nil {
			return out, err
		}
		return p.read(ctx, c)
	}
	all, err := s.ListSettings(ctx, sessionapi.NoParams{})
	if err != nil {
		return out, err
	}
	for _, v := range all.Settings {
		if v.Name == r.Name {
			return v, nil
		}
	}
	return out, s.noSetting(r.Name)
}

// SetSetting changes a setting.
func (s *Service) SetSetting(ctx context.Context,
	r sessionapi.SettingRequest) (out Change[sessionapi.Setting], err error) {
	if p, ok := findPreference(r.Name); ok {
		return s.setPreference(ctx, p, r.Value)
	}
	if r.Value != "on" && r.Value != "off" {
		return out, cli.Usage("settings set %s %s: want on or off", r.Name, r.Value)
	}
	c, err := s.sess.Online(ctx)
	if err != nil {
		return out, err
	}
	if err := c.SetSetting(ctx, r.Name, r.Value == "on"); errors.Is(err, fault.NotFound) {
		return out, s.noSetting(r.Name)
	} else if err != nil {
		return out, wrap("settings set", err)
	}
	s.flushLater(c, "settings set")
	return changed(sessionapi.Setting{Name: r.Name, On: r.Value == "on"}, "%s is %s", r.Name, r.Value)
}

func (s *Service) setPreference(ctx context.Context, p preference,
	value string) (out Change[sessionapi.Setting], err error) {
	if p.values != nil && !slices.Contains(p.values, value) {
		return out, cli.Usage("settings set %s %s: want one of %s", p.name, value, strings.Join(p.values, ", "))
	}
	save := func(c *client.Client) error { return c.SetPreference(ctx, p.name, value) }
	switch p.name {
	case proxySetting:
		if _, err := proxy.Parse(value); err != nil {
			return out, cli.Usage("settings set: %v", err)
		}
		save = func(c *client.Client) error { return c.SetProxy(ctx, value) }
	case LanguageSetting:
		if l := locale.Find(value); l != nil {
			value = l.Tag
		} else if value != "auto" {
			return out, cli.Usage("settings set %s %s: want one of %s", p.name, render.Printable(value), languageValues())
		}
	case downloadSetting:
		bytes, err := parseDownloadSize(value)
		if err != nil {
			return out, err
		}
		save = func(c *client.Client) error { return c.SetDownloadSize(ctx, bytes) }
	}
	c, err := s.sess.Open(ctx)
	if err != nil {
		return out, err
	}
	if err := save(c); err != nil {
		return out, wrap("settings set", err)
	}
	v, err := p.read(ctx, c)
	if err != nil {
		return out, err
	}
	if inUse := c.Net().Proxy; p.name == proxySetting && !v.On && inUse != "" {
		s.warn(reason.Of(reason.ProxyInEnvironment, "proxy", inUse),
			"the environment still names the proxy %s", inUse)
	}
	return changed(v, "%s is %s on this device", p.name, SettingText(v))
}

// KeepProxy stores a proxy of the environment in the profile, as client.KeepProxy does. It returns the profile's proxy, or "".
func (s *Service) KeepProxy(ctx context.Context, through *proxy.Proxy) (string, error) {
	c, err := s.sess.Open(ctx)
	if err != nil {
		return "", err
	}
	if err := c.KeepProxy(through); err != nil {
		return "", wrap("keep the proxy", err)
	}
	return c.KeptProxy()
}

func (s *Service) noSetting(name string) error {
	e := cli.Fail("no setting "+render.Printable(name), fault.New(fault.NotFound, "", "unknown name"),
		s.hint("settings list"))
	e.Typed, e.Meant = name, cli.Words(refs.Nearest(name, SettingNames())...)
	return e
}
