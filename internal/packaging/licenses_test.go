package packaging

import (
	"strings"
	"testing"
)

// Each module in the binary has one of the licenses that the packages declare.
func TestLicensesAreDeclared(t *testing.T) {
	phrases := map[string]string{
		"Apache-2.0":   "Apache License",
		"BSD-3-Clause": "Redistribution and use in source and binary forms",
		"MIT":          "Permission is hereby granted, free of charge",
		"MPL-2.0":      "Mozilla Public License",
	}
	text, err := Licenses("linux")
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for _, section := range strings.Split(text, "\n======== ")[1:] {
		module, _, _ := strings.Cut(section, "@")
		found[module] += ""
		for license, phrase := range phrases {
			if strings.Contains(section, phrase) && strings.Contains(LicenseExpression, license) {
				found[module] = license
			}
		}
	}
	for module, license := range found {
		if license == "" {
			t.Errorf("the license of %s is not in LicenseExpression", module)
		}
	}
	if !strings.Contains(text, "UNICODE LICENSE V3") {
		t.Error("the license of the tables in internal/stable is missing")
	}
	if got := found["github.com/hashicorp/memberlist"]; got != "MPL-2.0" {
		t.Errorf("memberlist has the license %q, want MPL-2.0", got)
	}
}
