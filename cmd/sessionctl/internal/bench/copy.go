package bench

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"math/big"
	"net"
	"os"
	"time"

	"golang.org/x/sync/errgroup"
)

// Copy sends size bytes over TLS on loopback into a synced file in dir, and returns the rate in MB/s. It
// approximates scp. Errors: those of the network and the disk.
func Copy(ctx context.Context, dir string, size int64) (rate float64, err error) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return 0, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		return 0, err
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{MinVersion: tls.VersionTLS13,
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}})
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	stop := context.AfterFunc(ctx, func() { listener.Close() })
	defer stop()
	g.Go(func() error { return takeCopy(listener, dir) })
	g.Go(func() error {
		d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} // to itself
		c, err := d.DialContext(ctx, "tcp", listener.Addr().String())
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := io.Copy(c, noise(size)); err != nil {
			return err
		}
		if err := c.(*tls.Conn).CloseWrite(); err != nil {
			return err
		}
		_, err = io.ReadFull(c, make([]byte, 1)) // all of it is on disk
		return err
	})
	err = g.Wait()
	return float64(size) / 1e6 / time.Since(began).Seconds(), err
}

// takeCopy writes the first connection's data to disk, syncs it and acknowledges it.
func takeCopy(listener net.Listener, dir string) error {
	c, err := listener.Accept()
	if err != nil {
		return err
	}
	defer c.Close()
	f, err := os.CreateTemp(dir, "copy")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = io.Copy(f, c)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	_, err = c.Write([]byte{0})
	return err
}
