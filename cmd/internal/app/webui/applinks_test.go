package webui

import "testing"

func appAddresses(all []span) (joined string) {
	for _, s := range all {
		joined += string(s.App) + appAddresses(s.Inner)
	}
	return joined
}

func TestLocationsPhoneNumbersAndEmailAddressesOpenApps(t *testing.T) {
	for text, want := range map[string]string{
		"at geo:52.5163,13.3777.":          "geo:52.5163,13.3777",
		"||GEO:-33.8,151.2,40;u=35||":      "geo:-33.8,151.2",
		"call +49 (0)30 1234-567!":         "tel:+49301234567",
		"(0171 / 2345678)":                 "tel:01712345678",
		"06.12.34.56.78":                   "tel:0612345678",
		"*(202) 555-0123*":                 "tel:2025550123",
		"電話は03-1234-5678です":                "tel:0312345678",
		"_anna_b+club@mail.example.org_":   "mailto:anna_b+club@mail.example.org",
		"Write to 0123456789@example.org.": "mailto:0123456789@example.org",
	} {
		if got := appAddresses(spans(text, nil, true)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
		if got := appAddresses(spans(text, nil, false)); got != "" {
			t.Errorf("%q in a request: got %q, want no link", text, got)
		}
	}
}

func TestSimilarTextOpensNoApp(t *testing.T) {
	for _, text := range []string{
		"geo:91,0", "geo:0,0?q=elsewhere", "geo:1,2;crs=moon", "`geo:1,2`",
		"01.02.2027 10 Uhr", "01/02/2027 10:30", "01.02.27-05.02.27", "08.00-12.00 14.00-18.00", "2027-01-02",
		"0.123456789", "+1 000 000", "1234567890", "DE89 3704 0044 0532 0130 00", "AB-0123456789", "*#06#",
		"https://example.org/0123456789/a@example.org", "a@example.org?bcc=b", "@anna", "müller@example.org",
		"rené.roy@example.org",
	} {
		if got := appAddresses(spans(text, nil, true)); got != "" {
			t.Errorf("%q: got %q, want no link", text, got)
		}
	}
}
