// Command containerapp is the application in the images of TestContainers. Its argument is serve, migrate, work, idle, console, dial,
// detach, api, shop, enqueue, consume, dequeue, check, daemonize, release or sleep. It needs an init process, stops on SIGQUIT, and listens
// on its host name, as Next.js does.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

var (
	version = os.Getenv("VERSION")
	client  = http.Client{Timeout: 30 * time.Second}
)

func main() {
	log.SetFlags(0)
	role := os.Args[1]
	if role == "serve" && version == "crashing" {
		log.Fatal("fatal: the database rejects password ", os.Getenv("PASSWORD"))
	}
	if os.Getpid() == 1 {
		log.Fatal("there is no init process")
	}
	if role == "console" {
		os.Exit(console())
	}
	if role == "release" {
		fmt.Printf("%s %s %s %q %s\n", os.Getenv("DOPROXY_POOL"), os.Getenv("DOPROXY_RELEASE"), os.Getenv("DOPROXY_IMAGE_DIGEST"),
			os.Args[2:], os.Getenv("PASSWORD"))
		return
	}
	if role == "dial" {
		printPeer(os.Args[2])
		return
	}
	if role == "detach" { // it exits immediately after it has started a child
		if err := exec.Command("/app", "sleep").Start(); err != nil {
			log.Fatal(err)
		}
		return
	}
	if role == "check" {
		checkHeartbeat()
		return
	}
	if role == "daemonize" {
		startInNewSession("sleep", os.Args[2])
		return
	}
	if role == "sleep" {
		time.Sleep(time.Hour)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGQUIT)
	if _, err := client.Get(os.Getenv("SIMULATED_METADATA") + "user-data"); err == nil {
		report("read the user data")
	}
	report(role)
	switch role {
	case "migrate":
		return
	case "shop":
		serveShop(stop)
		return
	case "enqueue":
		enqueue()
		return
	case "consume":
		consume(stop)
		return
	case "dequeue":
		dequeue(stop)
		return
	case "api":
		go serveAPI()
	case "idle":
		fmt.Println("idle")
	case "serve":
		go func() {
			log.Fatal(http.ListenAndServe(os.Getenv("HOSTNAME")+":"+os.Getenv("PORT"), http.HandlerFunc(serve)))
		}()
	}
	<-stop
	report(role + " stopped")
}

// serveAPI needs the right password, ignores $PORT, and has nothing at /.
func serveAPI() {
	if password := os.Getenv("PASSWORD"); password != "swordfish" {
		log.Fatal("fatal: the database rejects password ", password)
	}
	listener, err := net.Listen("tcp4", os.Getenv("BIND")+":8080")
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/up", serve)
	log.Fatal(http.Serve(listener, nil))
}

// console prints what it was given, and returns the exit code.
func console() int {
	if name, _ := os.Readlink("/proc/self/fd/0"); strings.HasPrefix(name, "/dev/pts/") {
		fmt.Println("a terminal")
		return 0
	}
	fmt.Printf("%s %q\n", version+os.Getenv("PASSWORD"), os.Args[2:])
	_, _ = io.Copy(os.Stdout, os.Stdin)
	return 7
}

// printPeer connects to a TCP address, and prints what its name resolved to.
func printPeer(address string) {
	connection, err := net.DialTimeout("tcp", address, client.Timeout)
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	fmt.Println(connection.RemoteAddr())
}

func serve(w http.ResponseWriter, r *http.Request) {
	if version == "failing" && r.Header.Get("X-Forwarded-For") != "" { // health checks pass
		fmt.Println("error: relation users does not exist")
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	if r.URL.Path != "/" {
		fmt.Println(r.URL.Path, "with", os.Getenv("PASSWORD"))
	}
	fmt.Fprintf(w, "%s|%s|%s", version, os.Getenv("PASSWORD"), os.Getenv("TEXT"))
}

// report tells the test about an event, which needs DNS and outbound traffic.
func report(event string) {
	if _, err := client.Post(os.Getenv("DATABASE"), "text/plain", strings.NewReader(version+" "+event)); err != nil {
		log.Fatal(err)
	}
}
