package client_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/client/bot"
)

// runBot runs a bot until the returned function is called.
func runBot(t *testing.T, log bot.Log[client.Message], handle bot.Handler[client.Message]) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = bot.Run(ctx, log, handle)
	}()
	time.Sleep(time.Second) // the consumer starts at the end of the log
	return func() {
		cancel()
		<-done
	}
}

func TestBotsDoNotAnswerEachOther(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		_, err := bob.AddContact(patient(t), alice.id(), "")
		must(t, err)
		var handled, observed atomic.Int32
		echo := func(_ context.Context, m client.Message) (string, error) {
			if handled.Add(1) > 5 {
				return "", nil
			}
			return "re: " + m.Text, nil
		}
		defer runBot(t, bot.On(alice.Client, "echo"), echo)()
		defer runBot(t, bot.On(bob.Client, "echo"), echo)()
		defer runBot(t, bot.OnIncludingAutomatic(alice.Client, "all"),
			func(context.Context, client.Message) (string, error) {
				observed.Add(1)
				return "", nil
			})()
		_, err = alice.Send(patient(t), bob.id(), client.Outgoing{Text: "hi"})
		must(t, err)
		if bob.message(t, "hi").Automatic || !alice.message(t, "re: hi").Automatic {
			t.Error("want only the bot's reply to be marked as automatic")
		}
		time.Sleep(time.Minute)
		if handled.Load() != 1 || observed.Load() != 1 {
			t.Errorf("the bots handled %d messages and the observer %d, want 1 each", handled.Load(),
				observed.Load())
		}
	})
}

func TestBotAnswersAMessageThatExpiredMeanwhile(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		alice, _ := create(t, m, "Alice")
		bob, _ := create(t, m, "Bob")
		_, err := bob.AddContact(patient(t), alice.id(), "")
		must(t, err)
		defer runBot(t, bot.On(bob.Client, "slow"), func(context.Context, client.Message) (string, error) {
			time.Sleep(2 * time.Minute)
			return "late", nil
		})()
		_, err = alice.Send(patient(t), bob.id(),
			client.Outgoing{Text: "quick", Expire: &client.Timer{After: time.Minute}})
		must(t, err)
		time.Sleep(3 * time.Minute)
		got, err := alice.Messages(patient(t), client.Filter{})
		if err != nil || len(got) != 1 || got[0].Text != "late" || got[0].ReplyTo != nil {
			t.Errorf("got %+v, %v; want the reply without a quote", got, err)
		}
	})
}

func TestRestartedBotSkipsWhatItHandledBehindAFailure(t *testing.T) {
	inFakeTime(t, func(t *testing.T, m mailboxes) {
		ops, _ := create(t, m, "Ops")
		var fixed atomic.Bool
		var deployed, repaired atomic.Int32
		handle := func(_ context.Context, m client.Message) (string, error) {
			switch {
			case m.Text == "deploy":
				deployed.Add(1)
			case !fixed.Load():
				return "", errors.New("not now")
			default:
				repaired.Add(1)
			}
			return "done", nil
		}
		stop := runBot(t, bot.On(ops.Client, "ops"), handle)
		for _, text := range []string{"repair", "deploy"} {
			user, _ := create(t, m, text)
			_, err := ops.AddContact(patient(t), user.id(), "")
			must(t, err)
			_, err = user.Send(patient(t), ops.id(), client.Outgoing{Text: text})
			must(t, err)
			time.Sleep(10 * time.Second)
		}
		stop()
		fixed.Store(true)
		defer runBot(t, bot.On(ops.Client, "ops"), handle)()
		time.Sleep(time.Minute)
		if deployed.Load() != 1 || repaired.Load() != 1 {
			t.Errorf("got %d deployments and %d repairs, want 1 each", deployed.Load(), repaired.Load())
		}
	})
}
