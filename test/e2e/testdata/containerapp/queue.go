package main

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// noHeartbeat is the exit code of a failed check.
const noHeartbeat = 3

var hostname = os.Getenv("HOSTNAME")

// dequeue runs jobs from Redis until it is stopped, and waits for the end of an outage. The version "stalled" only stays connected.
func dequeue(stop <-chan os.Signal) {
	startDaemon("of-worker")
	report(hostname + " started")

	stopping := make(chan struct{}, 1)
	go func() {
		<-stop
		report(hostname + " was signaled")
		stopping <- struct{}{}
	}()

	var queue redis
	for len(stopping) == 0 {
		if err := runNextJob(&queue); err != nil {
			log.Print("error: ", err)
			time.Sleep(time.Second)
		}
	}
	report(hostname + " stopped")
}

// runNextJob moves a job from the list "jobs" to this host's own, and from there to "done". Only this host can finish a job that it has
// taken, so the job is lost if the droplet is deleted first. The job "long" lasts until the key "finish" exists, without a heartbeat.
func runNextJob(queue *redis) error {
	if version == "stalled" {
		time.Sleep(time.Second)
		_, err := queue.do("SET stalled yes")
		return err
	}
	if _, err := queue.do("SET heartbeat:" + hostname + " yes EX 15"); err != nil {
		return err
	}

	taken := "taken:" + hostname
	job, err := queue.do("LINDEX " + taken + " 0")
	if err == nil && job == "" {
		job, err = queue.do("BLMOVE jobs " + taken + " LEFT RIGHT 1")
	}
	if err != nil || job == "" {
		return err
	}

	time.Sleep(200 * time.Millisecond)
	for finish := ""; job == "long" && finish == ""; time.Sleep(time.Second) {
		if finish, err = queue.do("GET finish"); err != nil {
			return err
		}
	}
	_, err = queue.do("LMOVE " + taken + " done LEFT RIGHT")
	return err
}

// checkHeartbeat is the health command. It hangs if the key "hang" exists, with a child and a daemon that hide their origin.
func checkHeartbeat() {
	var queue redis
	if hang, _ := queue.do("GET hang"); hang != "" {
		startInNewSession("sleep", "of-check")
		startDaemon("of-check")
		time.Sleep(time.Hour)
	}

	heartbeat, err := queue.do("GET heartbeat:" + hostname)
	if heartbeat != "" {
		return
	}
	fmt.Printf("checking redis://:%s@%s\n", os.Getenv("PASSWORD"), os.Getenv("REDIS"))
	if err != nil {
		log.Print(err)
	}
	log.Print("the worker has sent no heartbeat")
	os.Exit(noHeartbeat)
}

// startDaemon leaves a sleeping process with a label in its arguments. Its parent exits, so the container's first process adopts it.
func startDaemon(label string) {
	if err := startInNewSession("daemonize", label).Wait(); err != nil {
		log.Fatal(err)
	}
}

// startInNewSession starts this program with setsid(2) and an empty environment.
func startInNewSession(args ...string) *exec.Cmd {
	cmd := exec.Command("/app", args...)
	cmd.Env = []string{}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		log.Fatal(err)
	}
	return cmd
}
