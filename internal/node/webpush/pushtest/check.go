package pushtest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const (
	maxBody = 4096           // that every service must take
	maxTTL  = 28 * 24 * 3600 // of Google's service, in seconds
)

var (
	topicPattern = regexp.MustCompile(`^[A-Za-z0-9_-]{0,32}$`)
	// Apple requires a subject. An app on loopback has no https origin to give.
	subjectPattern = regexp.MustCompile(`^(mailto:|https://|http://127\.0\.0\.1:)`)
	vapidPattern   = regexp.MustCompile(`^vapid t=(([\w-]+)\.([\w-]+))\.([\w-]+), ?k=([\w-]+)$`)
)

// check validates a request for b, and decrypts it.
func (b *Browser) check(r *http.Request) (m Message, err error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil {
		return m, err
	}
	m = Message{At: time.Now(), Header: r.Header, Size: len(body)}
	ttl, ttlErr := strconv.ParseUint(r.Header.Get("TTL"), 10, 32)
	switch {
	case r.Method != http.MethodPost || len(body) > maxBody:
		return m, errors.New("not a POST of at most 4,096 bytes")
	case ttlErr != nil || ttl > maxTTL:
		return m, errors.New("bad TTL")
	case !slices.Contains([]string{"", "very-low", "low", "normal", "high"}, r.Header.Get("Urgency")):
		return m, errors.New("bad Urgency")
	case !topicPattern.MatchString(r.Header.Get("Topic")):
		return m, errors.New("bad Topic")
	case r.Header.Get("Content-Encoding") != "aes128gcm":
		return m, errors.New("bad Content-Encoding")
	}
	if m.Contact, err = b.verify(r); err != nil {
		return m, err
	}
	m.Payload, err = Decrypt(b.key, b.Auth[:], body)
	return m, err
}

// verify checks the credentials of RFC 8292, and returns their subject.
func (b *Browser) verify(r *http.Request) (contact string, err error) {
	found := vapidPattern.FindStringSubmatch(r.Header.Get("Authorization"))
	if found == nil {
		return "", errors.New("bad Authorization")
	}
	var parts [4][]byte
	for i := range parts {
		if parts[i], err = base64.RawURLEncoding.DecodeString(found[2+i]); err != nil {
			return "", err
		}
	}
	var token struct {
		Alg, Typ, Aud, Sub string
		Exp                int64
	}
	key, keyErr := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), parts[3])
	if err := errors.Join(json.Unmarshal(parts[0], &token), json.Unmarshal(parts[1], &token), keyErr); err != nil {
		return "", err
	}
	digest, sig := sha256.Sum256([]byte(found[1])), parts[2]
	switch left := time.Until(time.Unix(token.Exp, 0)); {
	case !bytes.Equal(parts[3], b.signer):
		return "", errors.New("the key is not that of the subscription")
	case token.Alg != "ES256" || token.Typ != "JWT" || len(sig) != 64 ||
		!ecdsa.Verify(key, digest[:], new(big.Int).SetBytes(sig[:32]), new(big.Int).SetBytes(sig[32:])):
		return "", errors.New("bad signature")
	case token.Aud != "https://"+r.Host:
		return "", fmt.Errorf("the audience is %q", token.Aud)
	case left <= 0 || left > 24*time.Hour:
		return "", fmt.Errorf("the token expires in %v", left)
	case !subjectPattern.MatchString(token.Sub):
		return "", fmt.Errorf("the subject is %q", token.Sub)
	}
	return token.Sub, nil
}

// Decrypt opens a message of RFC 8291.
func Decrypt(key *ecdh.PrivateKey, auth, body []byte) ([]byte, error) {
	const keyAt, recordAt = 21, 86
	if len(body) < recordAt || body[keyAt-1] != recordAt-keyAt ||
		int(binary.BigEndian.Uint32(body[16:])) <= len(body)-recordAt {
		return nil, errors.New("not a single record with a key of 65 bytes")
	}
	sender, err := ecdh.P256().NewPublicKey(body[keyAt:recordAt])
	if err != nil {
		return nil, err
	}
	mac := func(key []byte, text string) []byte {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		return h.Sum(nil)
	}
	material := mac(mac(auth, string(must(key.ECDH(sender)))),
		"WebPush: info\x00"+string(key.PublicKey().Bytes())+string(sender.Bytes())+"\x01")
	secret := mac(body[:16], string(material))
	aead := must(cipher.NewGCM(must(aes.NewCipher(mac(secret, "Content-Encoding: aes128gcm\x00\x01")[:16]))))
	padded, err := aead.Open(nil, mac(secret, "Content-Encoding: nonce\x00\x01")[:12], body[recordAt:], nil)
	if err != nil {
		return nil, err
	}
	plain, last := bytes.CutSuffix(bytes.TrimRight(padded, "\x00"), []byte{2})
	if !last {
		return nil, errors.New("the record is not the last")
	}
	return plain, nil
}
