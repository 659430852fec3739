package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/cmd/internal/app/render"
	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/cmd/internal/app/view"
)

func (a *app) fileCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "file",
		Short: "Share personal files between your devices",
		Long: `file stores files in your conversation with yourself ("log me"). For get and rm, FILE is
an ID from "file list" or a name; of several files with one name, the newest is used.`,
		GroupID: "talk",
		Example: `  sessionctl file put notes.pdf
  sessionctl file list
  sessionctl file get notes.pdf --out Downloads
  sessionctl file rm notes.pdf`,
	}
	var get sessionapi.FileGetRequest
	getCommand := bind(a, &cobra.Command{Use: "get FILE [--out DIR]", Args: exactly("FILE"),
		Example: "  sessionctl file get notes.pdf --out Downloads"},
		(*service.Service).GetFile, withArgs(&get, &get.File), writeSaved)
	outFlag(getCommand, &get.Out)
	var rm sessionapi.FileRequest
	c.AddCommand(a.filePutCommand(), getCommand,
		bind(a, listCommand("file"), (*service.Service).ListFiles, noParams,
			func(w io.Writer, _ render.Style, all []client.Message) { view.WriteAttachmentTable(w, all, a.now()) }),
		bind(a, &cobra.Command{
			Use: "rm FILE",
			Long: `rm deletes the message that holds the file, everywhere. For a message with several files,
use "delete", which removes all of them.`,
			Example: "  sessionctl file rm notes.pdf",
			Args:    exactly("FILE"),
		}, (*service.Service).RemoveFile, withArgs(&rm, &rm.File), writeSummary))
	return c
}

func (a *app) filePutCommand() *cobra.Command {
	var r sessionapi.FilePutRequest
	c := &cobra.Command{
		Use: "put FILE... [--keep D]",
		Long: `put sends each file to yourself, unchanged. Your other devices can download it as long as
the nodes store it, and this device keeps it until you remove it. FILE "-" is stdin.`,
		Example: `  sessionctl file put notes.pdf --keep 30d
  tar cz notes | sessionctl file put - --name notes.tar.gz`,
		Args: atLeast("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Files = args
			sent, err := a.svc.PutFiles(cmd.Context(), r)
			return a.showSent(cmd, sent, err)
		},
	}
	c.Flags().StringVar(&r.Name, "name", "", "store the file as `NAME`")
	keepFlag(c, &r.Keep)
	return c
}

func keepFlag(c *cobra.Command, keep *string) {
	c.Flags().StringVar(keep, "keep", "", "store the files for `D`, such as 30d (default: as long as the message)")
}
