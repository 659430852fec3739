package wan

import (
	"context"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/service"
	"github.com/starling-swarm/starling/cmd/internal/app/sessionapi"
	"github.com/starling-swarm/starling/internal/account"
	"github.com/starling-swarm/starling/internal/retry"
)

// typingTime is the delay between the first keystroke and Send.
const typingTime = 2 * time.Second

var opening = Scenario{
	Name: "open",
	Rows: []Row{
		{Name: "open", What: "open the app, until a waiting message shows", Floor: 12, Wanted: 17},
		{Name: "open_first", What: "the same, for a contact's first message of the day", Floor: 20, Wanted: 27},
		{Name: "open_text", What: "the first text after opening, typed for two seconds", Floor: 10, Wanted: 15},
	},
	Play: func(ctx context.Context, w *World) error {
		var all [][2]*User
		err := eachPair(morePairs, func(first, second string) error {
			a, b, err := w.Contacts(ctx, first, second)
			all = append(all, [2]*User{a, b})
			return err
		})
		if err != nil {
			return err
		}
		if err := w.Skip(ctx, account.SenderGrace+time.Hour); err != nil {
			return err
		}
		for _, pair := range all {
			if err := w.measureOpening(ctx, pair[0], pair[1]); err != nil {
				return err
			}
		}
		return nil
	},
}

// measureOpening records the rows open_first, open and open_text. u must not have read contact's log for a day.
func (w *World) measureOpening(ctx context.Context, contact, u *User) error {
	for _, row := range []string{"open_first", "open"} {
		if err := w.openOnMessage(ctx, contact, u, row); err != nil {
			return err
		}
	}
	return w.openAndType(ctx, u, contact)
}

// openOnMessage records how long u's app takes from its start to a message that is waiting.
func (w *World) openOnMessage(ctx context.Context, from, u *User, row string) error {
	if err := from.Start(ctx); err != nil {
		return err
	}
	id, err := send(ctx, from.Service, u.ID, "stored")
	from.Stop()
	if err != nil {
		return err
	}
	retry.Sleep(ctx, pause)
	start := time.Now()
	if err := u.Start(ctx); err != nil {
		return err
	}
	defer u.Stop()
	at, err := u.Arrived.Await(ctx, id)
	if err != nil {
		return err
	}
	w.RecordTime(row, at.Sub(start))
	return u.Client.Flush(ctx)
}

// openAndType records the time from Send until the text is stored. Its user types as soon as the app is online.
func (w *World) openAndType(ctx context.Context, u, to *User) error {
	// A typing indicator would itself prepare everything that the text needs.
	if _, err := u.Command(ctx, func(s *service.Service) error {
		_, err := s.SetSetting(ctx, sessionapi.SettingRequest{Name: "typing", Value: "off"})
		return err
	}); err != nil {
		return err
	}
	if err := u.Start(ctx); err != nil {
		return err
	}
	defer u.Stop()
	if _, err := u.Service.Typing(ctx, sessionapi.TypingRequest{Peer: to.ID.String()}); err != nil {
		return err
	}
	retry.Sleep(ctx, typingTime)
	start := time.Now()
	_, err := send(ctx, u.Service, to.ID, "stored")
	w.RecordTime("open_text", time.Since(start))
	return err
}
