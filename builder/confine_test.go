package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// confined asks this test program to give up its rights and to try all the same.
const confined = "REGRAFT_TEST_CONFINED"

func TestMain(m *testing.M) {
	if os.Getenv(confined) != "" {
		tryAll()
		return
	}
	os.Exit(m.Run())
}

func tryAll() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println("listen:", err)
	}
	if _, err := confine(allowedMemory()); err != nil {
		fmt.Println("confine:", err)
	}
	tries := map[string]func() error{
		"open a file":     func() error { _, err := os.Open("/proc/self/status"); return err },
		"make a file":     func() error { return os.WriteFile(os.TempDir()+"/regraft-test", nil, 0o600) },
		"connect":         func() error { _, err := net.Dial("tcp", listener.Addr().String()); return err },
		"send a datagram": func() error { _, err := net.Dial("udp", "127.0.0.1:9"); return err },
		"run a program":   func() error { return exec.Command("/bin/true").Run() },
	}
	for what, try := range tries {
		if try() == nil {
			fmt.Println("it can", what)
		}
	}
	if zone, err := time.LoadLocation("Europe/Berlin"); err != nil {
		fmt.Println("time zones:", zone, err)
	}
	fmt.Println("done")
}

func TestABuildCanOpenNothing(t *testing.T) {
	command := exec.Command(os.Args[0])
	command.Env = []string{confined + "=1"}
	told, err := command.CombinedOutput()
	if strings.TrimSpace(string(told)) != "done" || err != nil {
		t.Errorf("%s%v", told, err)
	}
}
