package groups

import "testing"

func TestDescriptionCannotSetWhoPosts(t *testing.T) {
	for name, row := range map[string]struct{ given, want string }{
		"empty":       {"", ""},
		"lines":       {"Rules\n\n", "Rules\n\n"},
		"mark":        {"Rules\n" + adminsOnlyMark + " and more", "Rules and more"},
		"nested mark": {"[Only admins " + adminsOnlyMark + "can post]", ""},
	} {
		for _, adminsOnly := range []bool{false, true} {
			var i Info
			i.SetAbout(row.given, adminsOnly)
			if i.Description() != row.want || i.AdminsOnly() != adminsOnly {
				t.Errorf("%s: got %q, %v, want %q, %v", name, i.Description(), i.AdminsOnly(), row.want, adminsOnly)
			}
		}
	}
}
