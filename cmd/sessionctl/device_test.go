package main

import "testing"

func TestFilesLimitTakesMegabytesOrASize(t *testing.T) {
	for typed, want := range map[string]megabytes{"0": 0, "2000": 2000, "2.5": 2, "200MB": 200, "1.5 GB": 1500} {
		var got megabytes
		if err := got.Set(typed); err != nil || got != want {
			t.Errorf("%s: got %d, %v; want %d", typed, got, err, want)
		}
	}
	if err := new(megabytes).Set("lots"); err == nil {
		t.Error("lots: want an error")
	}
}
