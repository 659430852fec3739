// Command helper stands in for the programs that sessionctl starts: a bot, a recorder, a player and a browser.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(verb string, args []string) error {
	switch verb {
	case "answer": // with its arguments and the text of the event
		var event struct{ Text string }
		err := json.NewDecoder(os.Stdin).Decode(&event)
		fmt.Println(strings.Join(args, "|"), event.Text)
		return err
	case "record": // a file
		f, err := os.Open(args[0])
		if err == nil {
			_, err = io.Copy(os.Stdout, f)
		}
		return err
	case "play": // the last argument, by copying it to the first
		sound, err := os.ReadFile(args[len(args)-1])
		if err != nil {
			return err
		}
		return os.WriteFile(args[0], sound, 0o600)
	}
	// A browser gets only an address.
	return os.WriteFile(filepath.Join(filepath.Dir(os.Args[0]), "opened"), []byte(verb), 0o600)
}
