package pushwire

import (
	"bytes"
	"testing"

	"github.com/starling-swarm/starling/internal/envelope"
)

func TestOnlyMentionsPassAMute(t *testing.T) {
	me, blocked := Key{'m'}, Key{'b'}
	tag := NewTag([16]byte{7}, Key{'s'}, &Key{'c'})
	signal := func(writer Key, mentioned ...Key) Signal {
		note := GroupNote{Writer: writer, Mentioned: mentioned}.Seal(new(Randomness), tag, func([]byte) []byte { return nil })
		if !envelope.ValidNote(note) || len(note) > envelope.NoteSize != (len(mentioned) > 3) {
			t.Errorf("a note with %d mentions has %d bytes", len(mentioned), len(note))
		}
		return Signal{Tag: tag, Note: note}
	}
	toAll := func(s Signal) Signal {
		s.ToAll = true
		return s
	}
	muted := Registration{NotBefore: 100, MentionKey: me, CallKey: Key{'c'}, Ignored: []Ignored{{Key: blocked}}}
	withMentions := muted
	withMentions.MentionKey = Key{}
	for _, c := range []struct {
		name   string
		signal Signal
		want   Class
	}{
		{"no mention", signal(Key{'w'}), None},
		{"no note", Signal{Tag: tag}, None},
		{"another member", signal(Key{'w'}, Key{'o'}), None},
		{"third of three, which does not ring", signal(Key{'w'}, Key{'o'}, Key{'p'}, me), Message},
		{"last of 101", signal(Key{'w'}, append(make([]Key, 100), me)...), Message},
		{"everybody", toAll(signal(Key{'w'})), Message},
		{"blocked writer", signal(blocked, me), None},
		{"blocked moderator", toAll(signal(blocked)), None},
	} {
		if got := muted.Classify(c.signal, 99); got != c.want {
			t.Errorf("%s: got class %d, want %d", c.name, got, c.want)
		}
		if got := withMentions.Classify(c.signal, 99); got != None {
			t.Errorf("%s: got class %d although the mute includes mentions", c.name, got)
		}
	}
}

func TestNoteWithoutAReaderOrAPreviewIsOnlyFiller(t *testing.T) {
	random := &Randomness{Key: Key{1}}
	copy(random.Filler[:], bytes.Repeat([]byte{9}, len(random.Filler)))
	for name, note := range map[string][]byte{
		"no reader":  DirectNote(random, envelope.Tag{1}, Preview{TextPreview, "hello"}, nil),
		"no preview": DirectNote(random, envelope.Tag{1}, Preview{}, []Key{{2}}),
	} {
		if !bytes.Equal(note, random.Filler[:envelope.NoteSize]) {
			t.Errorf("%s: got %x, want the filler", name, note)
		}
	}
}

func TestChainMovesOnlyForward(t *testing.T) {
	first := Chain{Day: 1000, Key: [32]byte{1}}
	second, _ := first.At(1001)
	direct, _ := first.At(1005)
	if stepped, ok := second.At(1005); !ok || stepped != direct || direct.NoteKey() == second.NoteKey() {
		t.Errorf("got %x in two steps and %x in one, want the same key, and another than day 1001's", stepped.Key, direct.Key)
	}
	for _, day := range []uint32{1000, 1001 + maxAdvance + 1} {
		if _, ok := second.At(day); ok {
			t.Errorf("the chain of day 1001 has a key of day %d", day)
		}
	}
}
