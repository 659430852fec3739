package naming

import (
	"slices"
	"testing"
)

// TestUsersOwnNamesTakePrecedence types names at an address book, in which somebody else has
// taken the name that was typed.
func TestUsersOwnNamesTakePrecedence(t *testing.T) {
	accepted := func(name string) Called { return Called{Name: name, Known: name} }
	for _, tt := range []struct {
		name, typed string
		all         []Called
		want        []int
	}{
		{"a petname, whole", "Bobby", []Called{{Nick: "bobby", Name: "Bob"}, {Name: "bobby"}}, []int{0}},
		{"the beginning of a petname against a name that was taken", "bob",
			[]Called{{Nick: "bobby"}, {Name: "bob", Known: "mallory"}, {Name: "bob"}}, []int{0}},
		{"the beginning of a petname against a name that the user accepted", "bob",
			[]Called{{Nick: "bobby"}, accepted("Bob")}, []int{0, 1}},
		{"two petnames begin so", "rob", []Called{{Nick: "robert"}, {Nick: "robin"}, {Name: "rob"}},
			[]int{0, 1}},
		{"the own name of somebody with a petname", "robert", []Called{{Nick: "dad", Name: "Robert"}},
			[]int{0}},
		{"a name that the user accepted, and a longer one", "ann",
			[]Called{accepted("Ann"), accepted("Anna")}, []int{0}},
		{"the beginning of it", "an", []Called{accepted("Ann"), accepted("Bob")}, []int{0}},
		{"somebody takes the beginning that was typed", "rob",
			[]Called{accepted("Robert"), {Name: "rob", Known: "mallory"}}, []int{1, 0}},
		{"somebody takes the whole name", "robert",
			[]Called{accepted("Robert"), {Name: "Robert", Known: "mallory"}}, []int{0, 1}},
		{"and its owner has another one by then", "robert",
			[]Called{{Name: "Bert", Known: "Robert"}, {Name: "Robert", Known: "mallory"}}, []int{0, 1}},
		{"a name that came later, spelled out", "carol", []Called{{Name: "Carol", Known: "Dora"}}, []int{0}},
		{"and one that is longer", "ann", []Called{{Name: "Anna"}, {Name: "Ann"}}, []int{1}},
		{"the beginning of the first name that somebody has", "car", []Called{{Name: "Carol"}}, []int{0}},
		{"somebody takes it", "car", []Called{{Name: "Carol"}, {Name: "Car", Known: "mallory"}}, []int{1, 0}},
		{"the beginning of a name that came later", "car", []Called{{Name: "Carol", Known: "Dora"}}, nil},
		{"an old name", "carol", []Called{{Name: "Caz", Known: "Carol"}}, []int{0}},
		{"nobody", "dave", []Called{accepted("Carol"), {}}, nil},
		{"nothing", "", []Called{accepted("Carol"), {}}, nil},
		{"full width, and space around it", " ＢＯＢ ", []Called{accepted("Bob")}, []int{0}},
	} {
		if got := Find(tt.typed, tt.all); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestNamesAreFoundAsPeopleTypeThem(t *testing.T) {
	for name, typed := range map[string]string{"Wrocław": "wroclaw", "O’Brien": "o'brien", "Straße": "STRASSE",
		"Søren Ærø": "soren aero", "Işık": "isik", "Zoë–Anne": "zoe-anne"} {
		if !Contains("x "+name, typed) || len(Find(typed, []Called{{Nick: name}})) != 1 {
			t.Errorf("%q is not found by %q", name, typed)
		}
	}
	if got := Find("zoe", []Called{{Nick: "Zoë"}, {Nick: "Zoe"}}); len(got) != 1 || got[0] != 1 {
		t.Errorf("got %v, want only the name that is spelled as typed", got)
	}
}
