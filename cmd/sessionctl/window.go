package main

import (
	"context"
	"sync"
	"time"

	"github.com/starling-swarm/starling/cmd/internal/app/desktop"
	"github.com/starling-swarm/starling/cmd/internal/app/webui"
)

// A window is the page's place on the desktop. It implements webui.Desktop.
type window struct {
	desktop.App
	app        *app
	server     *webui.Server
	notifier   *desktop.Notifier
	ctx        context.Context // ends with the server
	quit       func()
	background sync.WaitGroup
}

// handoverTime is how long a browser has to start. The launch code lasts as long.
const handoverTime = 2 * time.Minute

// OpenWindow implements webui.Desktop. If the browser cannot resolve the page's name, a second window follows.
func (w *window) OpenWindow(at webui.Launch) error {
	if w.server.NeedsFallback() {
		return w.openFallback()
	}
	began := time.Now()
	return w.open(at.Private, func() {
		if !w.server.NameFails(w.ctx, began) {
			return
		}
		if err := w.openFallback(); err != nil {
			w.app.Warn("open the window at 127.0.0.1: %v", err)
		}
	})
}

func (w *window) openFallback() error {
	address, err := w.server.LaunchFallback()
	if err != nil {
		return err
	}
	return w.open(address, func() {})
}

// open shows an address in a new window, and calls left in the background once the browser has left for it.
func (w *window) open(secret string, left func()) error {
	ctx, cancel := context.WithTimeout(w.ctx, handoverTime)
	address, serve, err := desktop.Handover(ctx, secret, w.app.uiFile(".html"))
	if err != nil {
		cancel()
		return err
	}
	w.background.Go(func() {
		defer cancel()
		if serve() {
			left()
		}
	})
	return w.App.OpenWindow(w.ctx, address)
}

// Notify implements webui.Desktop.
func (w *window) Notify(tag, title, body string, urgent bool, onClick func()) {
	w.notifier.Notify(desktop.Notification{Tag: tag, Title: title, Body: body, Urgent: urgent, OnClick: onClick})
}

// Ring implements webui.Desktop.
func (w *window) Ring(ctx context.Context) {
	if err := desktop.Ring(ctx, w.app.uiFile(".wav")); err != nil {
		w.app.Warn("play the ringtone: %v", err)
	}
}

// Quit implements webui.Desktop.
func (w *window) Quit() { w.quit() }

// showNotifications runs until the server ends. It reports only the first failure, since the others are alike.
func (w *window) showNotifications() {
	var once sync.Once
	w.notifier.Run(w.ctx, func(err error) { once.Do(func() { w.app.Warn("show a notification: %v", err) }) })
}
