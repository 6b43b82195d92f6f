package config

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/mail"
	"strings"
	"testing"
)

func compressed(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write([]byte(text)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

const cloudConfig = "#cloud-config\npackages: [nginx]\n"

func TestUserData(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	long := cloudConfig
	for len(long) < 70_000 {
		long += fmt.Sprintf("# %d\n", random.IntN(1000))
	}
	files := map[string]string{
		"text": cloudConfig, "gzip": compressed(t, cloudConfig), "long": compressed(t, long), "damaged": compressed(t, cloudConfig)[:20],
		"binary": "a\x00b", "latin": "#cloud-config\n# caf\xe9\n", "bom": "\ufeff" + cloudConfig, "dos": "#!/bin/sh\r\necho\r\n",
		"packed binary": compressed(t, "\x7fELF\x00"), "bomb": compressed(t, strings.Repeat("a", 20<<20)), "base64": base64.StdEncoding.EncodeToString([]byte(compressed(t, cloudConfig))),
		"parts": compressed(t, "MIME-Version: 1.0\n"+long),
	}
	read := func(line string) (string, []string, error) {
		d, err := parseDocument("/etc/doproxy/p.yml", []byte("name: web\ntemplate:\n  region: nyc3\n  size: s-1vcpu-1gb\n  image: debian-12-x64\n  "+line+"\n"), testWorld(files))
		if err != nil {
			return "", nil, err
		}
		return d.Pools[0].Template.UserData, d.Warnings, nil
	}
	for line, want := range map[string]string{
		"user_data_file: text":                   cloudConfig,
		"user_data_file: gzip":                   cloudConfig,
		"user_data: !!binary " + files["base64"]: cloudConfig,
	} {
		if got, warnings, err := read(line); err != nil || got != want || len(warnings) > 0 {
			t.Errorf("%s: %q, %q, %v", line, got, warnings, err)
		}
	}

	// What is too long as text is carried as cloud-init takes it: a MIME message.
	carried, _, err := read("user_data_file: long")
	if err != nil || len(carried) > maxUserData {
		t.Fatalf("%d bytes, %v", len(carried), err)
	}
	message, err := mail.ReadMessage(strings.NewReader(carried))
	if err != nil || message.Header.Get("Content-Type") != "application/gzip" || message.Header.Get("Content-Transfer-Encoding") != "base64" {
		t.Fatalf("%v, %v", message, err)
	}
	reader, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, message.Body))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(reader); err != nil || string(got) != long {
		t.Errorf("%d bytes of %d, %v", len(got), len(long), err)
	}

	at := "/etc/doproxy/p.yml:6: template.user_data_file: "
	for name, want := range map[string]string{
		"binary":        `"/etc/doproxy/binary" is not text (byte 0x00 at offset 1): use plain text, or compress it with gzip for cloud-init to unpack`,
		"latin":         `"/etc/doproxy/latin" is not text (byte 0xe9 at offset 19): use plain text, or compress it with gzip for cloud-init to unpack`,
		"damaged":       `"/etc/doproxy/damaged" is corrupt gzip data (unexpected EOF): compress it again`,
		"packed binary": `"/etc/doproxy/packed binary" unpacks to binary data: cloud-init requires text`,
		"bomb":          `"/etc/doproxy/bomb" unpacks to more than 16777216 bytes: make it shorter`,
		"parts":         fmt.Sprintf(`"/etc/doproxy/parts" unpacks to a MIME message of %d bytes: DigitalOcean accepts at most 65536; compress its parts instead`, len(long)+18),
	} {
		if _, _, err := read("user_data_file: " + name); fmt.Sprint(err) != at+want {
			t.Errorf("%s:\n got %v\nwant %s", name, err, at+want)
		}
	}
	for name, want := range map[string]string{
		"bom":    "begins with a byte order mark, so cloud-init ignores it",
		"dos":    "is a script with Windows line breaks (CRLF), which Linux cannot run",
		"base64": "is base64-encoded gzip, which cloud-init ignores on DigitalOcean",
	} {
		if got, warnings, err := read("user_data_file: " + name); err != nil || got != files[name] || len(warnings) != 1 || !strings.Contains(warnings[0], want) {
			t.Errorf("%s: %q, %v", name, warnings, err)
		}
	}
}

func TestNonASCIIUserData(t *testing.T) {
	const text, warning = "#cloud-config\n# web — production\n", "U+2014 '—' in line 2"
	for name, test := range map[string]struct {
		data  string
		warns bool
	}{
		"a configuration":    {text, false},
		"short gzip":         {compressed(t, text), false},
		"too long to encode": {text + strings.Repeat("#\n", 30_000), true},
		"long gzip":          {compressed(t, text+strings.Repeat("#\n", 40_000)), true},
		"a MIME message":     {"MIME-Version: 1.0\nSubject: —\n", true},
		"not for cloud-init": {"{\n\"a\": \"—\"}", true},
	} {
		const file = "name: web\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data_file: data}\n"
		d, err := parseDocument("/etc/doproxy/p.yml", []byte(file), testWorld(map[string]string{"data": test.data}))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(d.Warnings, "\n"); strings.Contains(got, warning) != test.warns {
			t.Errorf("%s: got the warnings %q, want %q in them: %t", name, got, warning, test.warns)
		}
		if got := d.Pools[0].Template.UserData; !test.warns && got != text {
			t.Errorf("%s: got %q in the template, want %q", name, got, text)
		}
	}
}
