package webpush

import (
	"bytes"
	"context"
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/internal/pushwire"
)

const (
	recordSize = 4096
	// messageTTL is how long the push service keeps a message for a phone that is offline. Google's keeps none for
	// more than four weeks, and nodes keep mail for two.
	messageTTL = 14 * 24 * time.Hour
	// A token is the same for tokenPeriod, because Apple asks for at most one an hour. It expires within tokenLife,
	// and RFC 8292 allows 24 hours.
	tokenPeriod = 6 * time.Hour
	tokenLife   = 12 * time.Hour
)

// newRequest returns the request of RFC 8030 that sends a payload to endpoint u of sub. It has no Topic, with which a
// message would replace that of another chat, and Google's service would deliver only one in three minutes.
func newRequest(ctx context.Context, sub *pushwire.Subscription, u *url.URL, payload []byte,
	now time.Time) (*http.Request, error) {
	key, err := ecdh.P256().GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	var salt [16]byte
	rand.Read(salt[:])
	body, err := encrypt(sub, key, salt, payload)
	if err != nil {
		return nil, err
	}
	credentials, err := authorization(sub, u, now)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, sub.Endpoint, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", credentials)
	req.Header.Set("Content-Encoding", "aes128gcm")
	req.Header.Set("Content-Type", "application/octet-stream")
	req.Header.Set("TTL", strconv.Itoa(int(messageTTL/time.Second)))
	req.Header.Set("Urgency", "high") // a phone that saves power delays all others
	return req, nil
}

// encrypt returns plaintext as the single record of RFC 8291. key and salt must be fresh.
func encrypt(sub *pushwire.Subscription, key *ecdh.PrivateKey, salt [16]byte, plaintext []byte) ([]byte, error) {
	browser, err := ecdh.P256().NewPublicKey(sub.Public[:])
	if err != nil {
		return nil, err
	}
	shared, err := key.ECDH(browser)
	if err != nil {
		return nil, err
	}
	public := key.PublicKey().Bytes()
	secret, err := hkdf.Key(sha256.New, shared, sub.Auth[:], "WebPush: info\x00"+string(sub.Public[:])+string(public), 32)
	if err != nil {
		return nil, err
	}
	contentKey, keyErr := hkdf.Key(sha256.New, secret, salt[:], "Content-Encoding: aes128gcm\x00", 16)
	nonce, nonceErr := hkdf.Key(sha256.New, secret, salt[:], "Content-Encoding: nonce\x00", 12)
	block, blockErr := aes.NewCipher(contentKey)
	if err := errors.Join(keyErr, nonceErr, blockErr); err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	header := binary.BigEndian.AppendUint32(salt[:], recordSize)
	header = append(append(header, byte(len(public))), public...)
	const lastRecord = 2
	return aead.Seal(header, nonce, append(bytes.Clone(plaintext), lastRecord), nil), nil
}

// authorization returns the credentials of RFC 8292. The signature is deterministic, so tokens need no cache.
func authorization(sub *pushwire.Subscription, u *url.URL, now time.Time) (string, error) {
	key, err := sub.SigningKey()
	if err != nil {
		return "", err
	}
	claims, err := json.Marshal(map[string]any{"aud": "https://" + hostOf(u), "sub": sub.Contact,
		"exp": now.Truncate(tokenPeriod).Add(tokenLife).Unix()})
	if err != nil {
		return "", err
	}
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"typ":"JWT","alg":"ES256"}`)) + "." + encode(claims)
	digest := sha256.Sum256([]byte(signed))
	der, err := key.Sign(nil, digest[:], crypto.SHA256)
	if err != nil {
		return "", err
	}
	var parts struct{ R, S *big.Int }
	if _, err := asn1.Unmarshal(der, &parts); err != nil {
		return "", err
	}
	var signature [64]byte
	parts.R.FillBytes(signature[:32])
	parts.S.FillBytes(signature[32:])
	public, err := key.PublicKey.Bytes()
	if err != nil {
		return "", err
	}
	return "vapid t=" + signed + "." + encode(signature[:]) + ", k=" + encode(public), nil
}

// hostOf returns the host of an https URL as an origin has it: in lower case, and without the default port.
func hostOf(u *url.URL) string { return strings.TrimSuffix(strings.ToLower(u.Host), ":443") }
