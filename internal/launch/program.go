package launch

import (
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"runtime"
)

// program is the one that the load balancers get.
type program struct {
	data    []byte
	sum     string // SHA-256, in hexadecimal
	machine string // as uname -m says it
}

func (p *program) reader() io.Reader { return bytes.NewReader(p.data) }

// machines are the names that uname -m has for processors.
var machines = map[elf.Machine]string{elf.EM_X86_64: "x86_64", elf.EM_AARCH64: "aarch64"}

// dropletMachine is that of all of DigitalOcean's droplets.
const dropletMachine = "x86_64"

// loadProgram reads the program that droplets are to run: this one, if it can run there, or that of a file.
func loadProgram(file string) (*program, error) {
	const fix = "pass a linux/amd64 binary with --program FILE: extract it from the release's doproxy_VERSION_linux_amd64.tar.gz, or build " +
		"it with `GOOS=linux GOARCH=amd64 go build ./cmd/doproxy`"
	if file == "" && runtime.GOOS != "linux" {
		return nil, misused("the load balancers run Linux, but this binary is built for "+runtime.GOOS+"/"+runtime.GOARCH, fix)
	}
	isThis := file == ""
	if isThis {
		var err error
		if file, err = os.Executable(); err != nil {
			return nil, fmt.Errorf("locate this binary: %w", err)
		}
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, misused("the binary for the load balancers: " + err.Error())
	}
	binary, err := elf.NewFile(bytes.NewReader(data))
	if err != nil {
		return nil, misused(file+" is not a Linux executable", fix)
	}
	machine := machines[binary.Machine]
	if machine == "" || isThis && machine != dropletMachine {
		return nil, misused(fmt.Sprintf("%s is built for %s, but droplets are %s", file, binary.Machine, dropletMachine), fix)
	}
	sum := sha256.Sum256(data)
	return &program{data: data, sum: hex.EncodeToString(sum[:]), machine: machine}, nil
}
