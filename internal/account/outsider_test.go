package account_test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/hpke"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"

	"filippo.io/edwards25519"
	"golang.org/x/crypto/cryptobyte"
)

// These tests check the vectors as docs/internals/formats describes them, without any of Starling's code.

type vectors map[string]any

func readVectors(t *testing.T) (v vectors) {
	t.Helper()
	if err := json.Unmarshal(valid(os.ReadFile("testdata/frozen.json")), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func (v vectors) bytes(name string) []byte { return valid(hex.DecodeString(v[name].(string))) }

func (v vectors) u32(name string) []byte {
	return binary.BigEndian.AppendUint32(nil, uint32(v[name].(float64)))
}

func valid[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func labeled(name string, parts ...[]byte) []byte {
	return append([]byte("starling/v1/"+name+"\x00"), slices.Concat(parts...)...)
}

func deriveKey(secret, info []byte) []byte {
	return valid(hkdf.Key(sha256.New, secret, nil, string(info), 32))
}

// Section 5.3.
func TestMailboxVectorFollowsTheSpecification(t *testing.T) {
	v := readVectors(t)
	hash := sha512.Sum512(labeled("mailbox-blind", v.bytes("account_id"), v.bytes("cluster_id")))
	b := valid(edwards25519.NewScalar().SetUniformBytes(hash[:])) // little-endian
	root := valid(new(edwards25519.Point).SetBytes(v.bytes("account_id")[1:]))
	mailbox := root.ScalarMult(b, root).Bytes()
	if !bytes.Equal(mailbox, v.bytes("mailbox_id")) {
		t.Errorf("got the mailbox %x, want %s", mailbox, v["mailbox_id"])
	}
}

// Section 5.11.
func TestSafetyVectorsFollowTheSpecification(t *testing.T) {
	v := readVectors(t)
	digits := func(hash []byte) string {
		var groups []string
		for five := range slices.Chunk(hash, 5) {
			groups = append(groups, fmt.Sprintf("%05d", new(big.Int).SetBytes(five).Uint64()%100_000))
		}
		return strings.Join(groups, " ")
	}
	roots := [][]byte{v.bytes("account_id")[1:], v.bytes("safety_number_peer")[1:]}
	slices.SortFunc(roots, bytes.Compare)
	hash := sha512.Sum512(labeled("safety", roots...))
	number := digits(hash[:60])
	if number != v["safety_number"] {
		t.Errorf("got the safety number %s, want %s", number, v["safety_number"])
	}
	head := sha256.Sum256(v.bytes("gencert_recover"))
	chain := sha256.Sum256(labeled("safety-head", []byte(number), head[:]))
	if got, want := digits(chain[:30]), v["chain_number_of_gencert_recover"]; got != want {
		t.Errorf("got the chain's number %s, want %s", got, want)
	}
}

// Sections 5.2, 5.4 and 6.
func TestEnvelopeVectorFollowsTheSpecification(t *testing.T) {
	v := readVectors(t)
	seed, blob := v.bytes("envelope_day_seed"), v.bytes("envelope")
	aad, enc, ciphertext := blob[:1], blob[1:1121], blob[1121:]
	info := labeled("dm", v.bytes("envelope_recipient"), v.u32("envelope_recipient_generation"), v.u32("envelope_day"))
	kem := valid(hpke.MLKEM768X25519().NewPrivateKey(deriveKey(seed, labeled("kem"))))
	recipient := valid(hpke.NewRecipient(enc, kem, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), info))
	plain := valid(recipient.Open(aad, ciphertext))
	tagged, tag := plain[:len(plain)-32], plain[len(plain)-32:]

	s := cryptobyte.String(tagged)
	var sender []byte
	var certs, genesis, body cryptobyte.String
	if !s.ReadBytes(&sender, 33) || !s.Skip(4+16+8+4) || !s.ReadUint16LengthPrefixed(&certs) ||
		!s.ReadUint24LengthPrefixed(&body) || !certs.Skip(1) || !certs.ReadUint16LengthPrefixed(&genesis) {
		t.Fatalf("malformed plaintext %x", plain)
	}
	if !bytes.Equal(sender, v.bytes("envelope_sender")) || string(body) != v["envelope_body"] {
		t.Errorf("got %q from %x, want %q from %s", body, sender, v["envelope_body"], v["envelope_sender"])
	}

	const beforeSx = 1 + 1 + 2 + 33 + 4 + 32 + 32
	signed, signature := genesis[:len(genesis)-1-1-64], genesis[len(genesis)-64:]
	if !ed25519.Verify(sender[1:], labeled("gencert", signed), signature) {
		t.Error("the sender's root has not signed its certificate")
	}
	sx := valid(ecdh.X25519().NewPublicKey(genesis[beforeSx:][:32]))
	ax := valid(ecdh.X25519().NewPrivateKey(deriveKey(seed, labeled("ax"))))
	export := valid(recipient.Export(string(labeled("dm-export")), 32))
	mac := hmac.New(sha256.New, deriveKey(slices.Concat(valid(ax.ECDH(sx)), export), labeled("dm-auth", info)))
	mac.Write(slices.Concat(info, enc, tagged))
	if got := mac.Sum(nil); !bytes.Equal(got, tag) {
		t.Errorf("got the tag %x, want %x", got, tag)
	}
}
