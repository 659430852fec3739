package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/starling-swarm/starling/client"
	"github.com/starling-swarm/starling/devicesync/phrase"
	"github.com/starling-swarm/starling/internal/cli"
)

// The operations in this file give a profile its account. They take the result of the session's Config or
// ConfigFor, and leave the client open in the session without connecting it. They are not methods for programs,
// because a daemon needs an account to start.

// CreateAccount creates an account and returns its recovery phrase, which is not stored by default. If the phrase
// cannot be shown, call DiscardAccount. Errors: those of client.Create.
func (s *Service) CreateAccount(ctx context.Context, cfg client.Config,
	o client.CreateOptions) (words string, err error) {
	o.Name = strings.TrimSpace(o.Name)
	defer s.ui.Waiting("creating the account")()
	err = s.setUp(ctx, cfg, func(cfg client.Config) (c *client.Client, err error) {
		c, words, err = client.CreateWith(ctx, cfg, o)
		return c, err
	})
	return words, err
}

// RestoreAccount adds this device to the account of a recovery phrase, and reports whether it recovered the
// account without another device's approval. Errors: those of CheckPhrase and client.Restore.
func (s *Service) RestoreAccount(ctx context.Context, cfg client.Config, words string,
	o client.RestoreOptions) (recovered bool, err error) {
	if err := CheckPhrase(words); err != nil {
		return false, err
	}
	err = s.setUp(ctx, cfg, func(cfg client.Config) (c *client.Client, err error) {
		c, recovered, err = client.Restore(ctx, cfg, words, o)
		return c, err
	})
	return recovered, err
}

// JoinAccount waits until a device of an account has linked this one. Errors: those of client.Join.
func (s *Service) JoinAccount(ctx context.Context, cfg client.Config, o client.JoinOptions) error {
	return s.setUp(ctx, cfg, func(cfg client.Config) (*client.Client, error) { return client.Join(ctx, cfg, o) })
}

// setUp calls open with the profile's lock and password.
func (s *Service) setUp(ctx context.Context, cfg client.Config,
	open func(client.Config) (*client.Client, error)) error {
	err := s.sess.WithLock(ctx, func(password string) (err error) {
		cfg.Password = password
		s.sess.Client, err = open(cfg)
		return err
	})
	if errors.Is(err, client.ErrNotAdmitted) {
		s.removeEmptyProfile()
	}
	if err == nil && cfg.Invitation != "" {
		_, _ = s.sess.RememberCluster(cfg.Cluster) // for other profiles; this one has its own copy
	}
	return err
}

// DiscardAccount removes the account that CreateAccount has just created.
func (s *Service) DiscardAccount() error {
	c := s.sess.Client
	s.sess.Client = nil
	if err := c.Discard(); err != nil {
		return err
	}
	s.removeEmptyProfile()
	return nil
}

// removeEmptyProfile removes the directory of a profile that holds nothing but its lock.
func (s *Service) removeEmptyProfile() {
	dir := s.sess.ProfileDir()
	if files, _ := os.ReadDir(dir); len(files) == 1 && !client.InUse(dir) {
		_ = os.Remove(filepath.Join(dir, "lock"))
		_ = os.Remove(dir)
	}
}

// CheckPhrase validates a recovery phrase and suggests corrections. An error quotes only a word that is not in
// the word list.
func CheckPhrase(words string) error {
	_, err := phrase.Decode(words)
	if err == nil {
		return nil
	}
	e := cli.Fail("recovery phrase", err)
	e.Code = "KEY-102"
	if word, ok := errors.AsType[*phrase.WordError](err); ok {
		for _, n := range word.Nearest {
			e.List = append(e.List, fmt.Sprintf("perhaps %s as word %d", n, word.Position))
		}
	}
	if sum, ok := errors.AsType[*phrase.ChecksumError](err); ok {
		for _, f := range sum.Fixes {
			e.List = append(e.List, fmt.Sprintf("perhaps %s as word %d", f.Word, f.Position))
		}
	}
	return e
}
