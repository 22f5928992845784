package main

import "testing"

func TestSizes(t *testing.T) {
	for text, bytes := range map[string]int64{"16GiB": 16 << 30, "16GB": 16e9, "1536MiB": 3 << 29, "64KiB": 64 << 10, "1KB": 1000, "2TiB": 2 << 40} {
		if got, ok := parseSize(text); got != bytes || !ok {
			t.Errorf("parseSize(%q) = %d, %v; want %d", text, got, ok, bytes)
		}
		if got := sizeText(bytes); got != text {
			t.Errorf("sizeText(%d) = %q, want %q", bytes, got, text)
		}
	}
	for bytes, want := range map[int64]string{0: "0", 999: "999", 1<<30 + 1024: "1073742848 (1.0 GiB)"} {
		if got := sizeText(bytes); got != want {
			t.Errorf("sizeText(%d) = %q, want %q", bytes, got, want)
		}
	}
	for _, text := range []string{"", "GB", "16", "16G", "16gb", "1,5GB", "1.5GB", "-1GB", "9999999999TiB"} {
		if got, ok := parseSize(text); ok {
			t.Errorf("%q was accepted as %d", text, got)
		}
	}
}
