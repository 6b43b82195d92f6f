package certcopy

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/inventory"
)

// extras are the suffixes of the files that HAProxy loads with a certificate, other than its key (ssl-load-extra-files).
var extras = []string{".issuer", ".ocsp", ".sctl"}

// bundle holds a certificate's files by suffix. The empty suffix has the chain and the key.
type bundle map[string]string

// list returns the certificate files at a path, by the names of their copies.
func list(path string) (map[string]string, error) {
	stat, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !stat.IsDir() {
		return map[string]string{"certificate.pem": path}, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, e := range entries {
		name, suffix := e.Name(), filepath.Ext(e.Name())
		if stat, err := os.Stat(filepath.Join(path, name)); err == nil && !stat.Mode().IsRegular() {
			continue
		}
		if name[0] != '.' && suffix != ".key" && !slices.Contains(extras, suffix) {
			files[name] = filepath.Join(path, name)
		}
	}
	if files["fullchain.pem"] != "" && files["privkey.pem"] != "" { // certbot's layout
		for _, name := range []string{"privkey.pem", "cert.pem", "chain.pem", "README"} {
			delete(files, name)
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s contains no certificate file", path)
	}
	return files, nil
}

// read returns a certificate with its key, which may be in a file beside it.
func read(file string) (bundle, error) {
	text, hasKey, err := readPEM(file)
	if err != nil {
		return nil, err
	}
	if !strings.Contains(text, "CERTIFICATE-----") {
		return nil, fmt.Errorf("%s contains no certificate in PEM format", file)
	}
	if !hasKey {
		key, err := findKey(file)
		if err != nil {
			return nil, err
		}
		text += "\n" + key
	}
	b := bundle{"": text}
	for _, suffix := range extras {
		if content, err := os.ReadFile(file + suffix); err == nil {
			b[suffix] = string(content)
		}
	}
	return b, nil
}

// keyFiles returns where HAProxy, lego, Kubernetes or certbot keep a certificate's key.
func keyFiles(file string) []string {
	stem := strings.TrimSuffix(file, filepath.Ext(file))
	return []string{file + ".key", stem + ".key", filepath.Join(filepath.Dir(file), "privkey.pem")}
}

// findKey reads the key of a certificate file that has none.
func findKey(file string) (string, error) {
	places := keyFiles(file)
	for _, place := range places {
		if key, hasKey, err := readPEM(place); hasKey || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return key, err
		}
	}
	return "", fmt.Errorf("%s has no private key: append it, or put it in one of %s", file, strings.Join(places, ", "))
}

func readPEM(file string) (text string, hasKey bool, err error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", false, err
	}
	content = bytes.TrimPrefix(content, []byte("\ufeff"))
	begun := bytes.Count(append([]byte("\n"), content...), []byte("\n-----BEGIN"))
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if strings.Contains(block.Type+block.Headers["Proc-Type"], "ENCRYPTED") {
			return "", false, fmt.Errorf("the private key in %s is encrypted: remove its passphrase with `openssl pkey`", file)
		}
		begun--
		hasKey = hasKey || strings.HasSuffix(block.Type, "PRIVATE KEY")
	}
	if begun > 0 {
		return "", false, fmt.Errorf("%s has a truncated or malformed PEM block: write the file again", file)
	}
	return string(content), hasKey, nil
}

// describe returns what is public about a bundle. Only Path is set if Go cannot parse the certificate; OpenSSL may still accept it.
func (b bundle) describe(path string) inventory.CertificateFile {
	f := inventory.CertificateFile{Path: path}
	chain := certchain.Parse(b[""])
	if len(chain) == 0 {
		return f
	}
	leaf := chain[0]
	f.Names = strings.Fields(strings.ToLower(strings.Join(leaf.DNSNames, " ")))
	if len(f.Names) == 0 && leaf.Subject.CommonName != "" {
		f.Names = []string{strings.ToLower(leaf.Subject.CommonName)}
	}
	f.Issuer, f.Starts, f.Ends = cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String()), leaf.NotBefore.UTC(), leaf.NotAfter.UTC()
	f.LacksIssuer = !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return c.Subject.String() == leaf.Issuer.String() })
	return f
}
