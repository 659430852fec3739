package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/internal/cli"
	"github.com/starling-swarm/starling/internal/node"
	"github.com/starling-swarm/starling/internal/node/webapp"
	"github.com/starling-swarm/starling/internal/node/webgate"
	"github.com/starling-swarm/starling/internal/retry"
	"github.com/starling-swarm/starling/internal/safefile"
	"github.com/starling-swarm/starling/internal/text/plain"
	"github.com/starling-swarm/starling/internal/unixms"
)

func (a *app) webCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "web", Short: "Serve the web app, for phones"}
	cmd.AddCommand(a.webEnable(), a.webDisable(), a.webStatus(), a.webBuild())
	return cmd
}

const webTrust = `Users of the web app must trust whoever controls this machine, its DNS name or a certificate
for that name: any of them could change the app to read those users' messages. The installed
program, sessionctl, does not have this weakness.`

func (a *app) webEnable() *cobra.Command {
	var file string
	var moved bool
	web := webgate.Defaults()
	cmd := &cobra.Command{
		Use: "enable", Short: "Let browsers use this node, and serve the web app", Args: cobra.NoArgs,
		Long: `Starts the node's web endpoint and saves it in the configuration file, replacing earlier web
settings. Without --cert or --behind-proxy, the node gets a certificate from Let's Encrypt and
renews it. That needs port 443, and accepts the authority's subscriber agreement.

` + webTrust,
		Example: `  swarmd web enable
  swarmd web enable --host chat.example.net --cert fullchain.pem --key key.pem
  swarmd web enable --host chat.example.net --behind-proxy`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			loaded, err := a.load(file, nil)
			if err != nil {
				return err
			}
			if err := completeWeb(&web, loaded.Config, moved); err != nil {
				return err
			}
			running, err := a.applyWeb(cmd.Context(), file, loaded, web)
			if err != nil {
				return err
			}
			state := webgate.StateOf(web)
			if running {
				state = a.awaitCertificate(cmd, target{file: file}, state)
			}
			if !a.json {
				fmt.Fprintln(cmd.ErrOrStderr(), webAdvice(web, running))
			}
			return a.printWeb(cmd.OutOrStdout(), &state, nil)
		},
	}
	configFlag(cmd, &file)
	f := cmd.Flags()
	f.StringVar(&web.Host, "host", "", "DNS `NAME` for browsers (default: the current one, or the node's)")
	f.IntVar(&web.Port, "port", web.Port, "port that browsers connect to")
	f.StringVar(&web.Listen, "listen", "", "`ADDR` to listen on (default: the port; 127.0.0.1:7780 behind a proxy)")
	f.StringVar(&web.Cert, "cert", "", "certificate chain `FILE`, which is read again when it changes")
	f.StringVar(&web.Key, "key", "", "private key `FILE` of --cert")
	f.BoolVar(&web.BehindProxy, "behind-proxy", false, "serve plain HTTP to a reverse proxy")
	f.StringSliceVar(&web.Proxies, "proxy", nil, "`NETWORK` or address of the reverse proxy (default: loopback)")
	f.StringVar(&web.ACME, "acme", "", "`URL` of another ACME directory")
	f.StringVar(&web.ACMERoots, "acme-roots", "", "`FILE` with the root certificates of a private ACME server")
	f.StringVar(&web.Email, "email", "", "contact `ADDRESS` for the certificate authority")
	f.BoolVar(&web.NoApp, "no-app", false, "accept browsers, but leave serving the app to another host")
	f.StringVar(&web.AppDir, "app-dir", "", "`DIR` made by \"swarmd web build\" (default: the installed app)")
	f.BoolVar(&moved, "move", false, "allow a new name or port, at which all phones must be linked again")
	return cmd
}

// completeWeb fills in the host, makes paths absolute, and validates the result.
func completeWeb(web *webgate.Config, cfg node.Config, moved bool) error {
	own, _, _ := net.SplitHostPort(cmp.Or(cfg.Advertise.Client...)) // the configuration is valid
	host := strings.ToLower(strings.TrimSpace(cmp.Or(web.Host, cfg.Web.Host, own)))
	web.Host = strings.TrimRight(strings.TrimPrefix(host, "https://"), "./")
	if !web.Enabled() {
		return cli.Usage("--host needs a DNS name, such as chat.example.net")
	}
	for _, path := range []*string{&web.Cert, &web.Key, &web.ACMERoots, &web.AppDir} {
		if *path == "" {
			continue
		}
		abs, err := filepath.Abs(*path)
		if err != nil {
			return err
		}
		*path = abs
	}
	if problems := web.Validate(); len(problems) > 0 {
		return &cli.Error{What: "enable the web endpoint", List: problems, Code: "CFG-100", Exit: cli.ExitUsage,
			Try: []string{"swarmd web enable --host chat.example.net"}}
	}
	if old := cfg.Web; old.Enabled() && !old.NoApp && !web.NoApp && old.URL() != web.URL() && !moved {
		return cli.Usage("phones keep their accounts under %s, and would start empty at %s; "+
			"pass the same --host and --port, or --move", old.URL(), web.URL())
	}
	return nil
}

// applyWeb gives the node new web settings, and saves them if they work. It reports whether the node runs.
func (a *app) applyWeb(ctx context.Context, file string, loaded *node.Loaded, web webgate.Config) (bool, error) {
	const what = "change the web endpoint"
	for key, source := range loaded.Source {
		if strings.HasPrefix(key, "web.") && strings.HasPrefix(source, "env ") {
			return false, cli.Usage("%s comes from %s, which overrides the file; change it there", key, source)
		}
	}
	if file = a.configFile(file); file == "" {
		return false, cli.Usage("there is no configuration file to change; pass --config, or set SWARMD_WEB_HOST")
	}
	text, err := node.WithWeb(file, web)
	if err != nil {
		return false, cli.Fail(what, err)
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	admin := node.DialAdmin(loaded.Config.AdminSocket)
	err = admin.SetWeb(ctx, web)
	running := !errors.Is(err, node.ErrNoAnswer)
	if !running {
		err = loaded.Config.CheckWeb(web)
	}
	if err != nil {
		return false, cli.Fail(what, err)
	}
	if err := replaceConfig(file, text); err != nil {
		if running {
			err = errors.Join(err, admin.SetWeb(ctx, loaded.Config.Web))
		}
		return false, cli.Fail("save "+file, err)
	}
	return running, nil
}

// replaceConfig replaces a configuration file, and keeps its mode and a symbolic link to it.
func replaceConfig(file string, text []byte) error {
	file, err := filepath.EvalSymlinks(file)
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	return safefile.ReplaceWith(file, info.Mode().Perm(), func(f *os.File) error {
		_, err := f.Write(text)
		return errors.Join(err, ownLikeParent(f.Name()))
	})
}

// certificatePatience bounds the wait for a certificate authority. The node keeps trying afterwards.
const certificatePatience = time.Minute

// awaitCertificate returns the endpoint's state once it has a certificate or a problem.
func (a *app) awaitCertificate(cmd *cobra.Command, t target, state webgate.State) webgate.State {
	ctx, cancel := context.WithTimeout(cmd.Context(), certificatePatience)
	defer cancel()
	if state.Certificate == webgate.FromACME && !a.json {
		fmt.Fprintln(cmd.ErrOrStderr(), "ordering a certificate, under the authority's subscriber agreement...")
	}
	for {
		if s, err := a.ask(ctx, t); err == nil && s.Web != nil {
			state = *s.Web
		}
		if state.Certificate != webgate.FromACME || state.Expires != 0 || state.Problem != "" {
			return state
		}
		if retry.Sleep(ctx, 500*time.Millisecond) != nil {
			state.Problem = "it has no certificate: the authority has not issued one yet"
			return state
		}
	}
}

func webAdvice(web webgate.Config, running bool) string {
	var lines []string
	if !web.NoApp {
		lines = append(lines, webTrust, "")
	}
	if web.BehindProxy {
		lines = append(lines, fmt.Sprintf("Make the proxy forward %s to http://%s, with WebSockets and X-Forwarded-For.",
			web.URL(), web.ListenAddr()))
	}
	if _, port, _ := net.SplitHostPort(web.ListenAddr()); web.Source() == webgate.FromACME && port != "443" {
		lines = append(lines, "The certificate authority connects only to port 443: forward that to port "+port+".")
	}
	if !running {
		lines = append(lines, "The node is not running. It serves the endpoint from its next start.")
	}
	return strings.Join(append(lines, "Test it with \""+cli.Typed("swarmd")+" check\", then invite someone with \""+
		cli.Typed("swarmd")+" invite create\".\n"), "\n")
}

func (a *app) webDisable() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "disable", Short: "Stop this node's web endpoint", Args: cobra.NoArgs,
		Long: `Phones keep their copy of the app, and connect through other nodes with a web endpoint.
Without one they are offline.`,
		Example: "  swarmd web disable",
		RunE: func(cmd *cobra.Command, _ []string) error {
			loaded, err := a.load(file, nil)
			if err != nil {
				return err
			}
			if _, err := a.applyWeb(cmd.Context(), file, loaded, webgate.Defaults()); err != nil {
				return err
			}
			return a.printWeb(cmd.OutOrStdout(), nil, nil)
		},
	}
	configFlag(cmd, &file)
	return cmd
}

func (a *app) webStatus() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "status", Short: "Show this node's web endpoint and those of the others", Args: cobra.NoArgs,
		Example: "  swarmd web status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.ask(cmd.Context(), t)
			if err != nil {
				return err
			}
			var others []string
			for _, n := range s.Nodes {
				if n.Web != "" && n.ID != s.Node && n.State != "removed" {
					others = append(others, n.Web)
				}
			}
			return a.printWeb(cmd.OutOrStdout(), s.Web, others)
		},
	}
	t.flags(cmd)
	return cmd
}

// printWeb prints the state of an endpoint, which is nil if it is off, and returns its problem as an error.
func (a *app) printWeb(w io.Writer, s *webgate.State, others []string) error {
	if a.json {
		err := cli.WriteJSON(w, "web", map[string]any{"enabled": s != nil, "endpoint": s,
			"others": append([]string{}, others...)})
		if err != nil {
			return err
		}
	} else {
		fmt.Fprintln(w, describeWeb(s))
		if len(others) > 0 {
			fmt.Fprintln(w, "other nodes: "+plain.Line(strings.Join(others, ", ")))
		}
	}
	if s == nil || s.Problem == "" {
		return nil
	}
	e := &cli.Error{What: "web endpoint " + s.URL, Cause: errors.New(plain.Line(s.Problem)), Code: "NET-110",
		Exit: cli.ExitNetwork}
	if s.Certificate == webgate.FromACME {
		e.List = []string{"the name must lead to this machine, and its TCP port 443 to " + s.Listen,
			"the node tries again after ever longer pauses; \"swarmd web enable\" tries at once"}
	}
	return e
}

func describeWeb(s *webgate.State) string {
	if s == nil {
		return "web endpoint: off"
	}
	text := "web app: " + s.URL
	if !s.App {
		text = "web endpoint, without the app: " + s.URL
	}
	switch {
	case s.Certificate == webgate.FromProxy:
		return text + " (behind a proxy, at " + s.Listen + ")"
	case s.Expires != 0:
		return fmt.Sprintf("%s (certificate from %s, until %s)", text, s.Certificate, date(unixms.Time(s.Expires)))
	}
	return text
}

func (a *app) webBuild() *cobra.Command {
	var o webapp.BuildOptions
	cmd := &cobra.Command{
		Use: "build --out DIR", Short: "Build the web app's static files from source", Args: cobra.NoArgs,
		Long: `Needs Go and Starling's source: the checkout in the working directory, or else the one that
this program was built from. The same source and Go release give the same files, whose hashes
are in DIR/SHA256SUMS. Any HTTPS server can serve them at the root of a host, for any cluster.`,
		Example: "  swarmd web build --out ./web",
		RunE: func(cmd *cobra.Command, _ []string) error {
			version, err := webapp.Build(cmd.Context(), o)
			if err != nil {
				return cli.Fail("", err)
			}
			if a.json {
				return cli.WriteJSON(cmd.OutOrStdout(), "web.build", map[string]any{"dir": o.Out, "version": version})
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "web app %s is in %s\n", version, o.Out)
			return err
		},
	}
	cmd.Flags().StringVar(&o.Out, "out", "", "`DIR` to write; an app that is there is replaced")
	cmd.Flags().BoolVar(&o.Uncompressed, "no-compress", false, "leave out the Brotli files, which take minutes")
	_ = cmd.MarkFlagRequired("out") // the flag exists
	return cmd
}
