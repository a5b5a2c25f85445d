package store

import "testing"

func TestRedactionCheck(t *testing.T) {
	original := Link{Number: 1, Time: testTime, Record: []byte(`"Anne and Bob"`)}
	redact := func(l Link, by uint64, record string) Link {
		l.Original = l.Hash()
		l.RedactedBy, l.Record = by, []byte(record)
		return l
	}
	attest := func(l Link) Link {
		return Link{Number: l.RedactedBy, Time: testTime, Record: []byte(`null`), Redacts: []Attestation{{l.Number, l.digest()}}}
	}
	once := redact(original, 2, `"Bob"`)
	twice := redact(once, 3, `""`)
	backdated := once
	backdated.Time = testTime.AddDate(-1, 0, 0)
	for name, c := range map[string]struct {
		chain []Link
		fault uint64
	}{
		"once":                {[]Link{once, attest(once)}, 0},
		"twice":               {[]Link{twice, attest(once), attest(twice)}, 0},
		"after retention":     {[]Link{attest(once), attest(twice)}, 0},
		"other content":       {[]Link{redact(once, 2, `"Eve"`), attest(once)}, 1},
		"other time":          {[]Link{backdated, attest(once)}, 1},
		"not attested":        {[]Link{once, {Number: 2}}, 1},
		"attested by itself":  {[]Link{redact(original, 1, `"Eve"`)}, 1},
		"attested after head": {[]Link{twice, attest(once)}, 1},
		"original put back":   {[]Link{original, attest(once)}, 1},
		"earlier redaction":   {[]Link{once, attest(once), attest(twice)}, 1},
	} {
		var check RedactionCheck
		var got uint64
		for i := 0; i < len(c.chain) && got == 0; i++ {
			got, _ = check.Add(&c.chain[i])
		}
		if got == 0 {
			got, _ = check.End()
		}
		if got != c.fault {
			t.Errorf("%s: fault at %d, want %d", name, got, c.fault)
		}
	}
	if a, b := attest(once), attest(backdated); a.Hash() == b.Hash() || twice.Hash() != original.Hash() {
		t.Error("a hash must cover attestations, and survive redactions")
	}
}
