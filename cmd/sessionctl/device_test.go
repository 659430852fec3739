package main

import "testing"

func TestFilesLimitTakesMegabytesOrASize(t *testing.T) {
	var got *int64
	flag := megabytes{&got}
	for typed, want := range map[string]int64{"0": 0, "2000": 2000, "2.5": 2, "200MB": 200, "1.5 GB": 1500} {
		if err := flag.Set(typed); err != nil || *got != want {
			t.Errorf("%s: got %s, %v; want %d", typed, flag, err, want)
		}
	}
	if err := flag.Set("lots"); err == nil {
		t.Error("lots: want an error")
	}
}
