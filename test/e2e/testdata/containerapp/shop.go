package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

// serveShop queues a job for each request, until it is stopped. Its health check needs no database.
func serveShop(stop <-chan os.Signal) {
	http.HandleFunc("/up", func(http.ResponseWriter, *http.Request) {})
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if version != "failing" {
			if _, err := query("add"); err != nil {
				log.Print("error: ", err)
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
		}
		serve(w, r)
	})

	server := &http.Server{Addr: ":" + os.Getenv("PORT"), ReadHeaderTimeout: time.Minute, Handler: checkHost(http.DefaultServeMux)}
	go func() { log.Print(server.ListenAndServe()) }()
	<-stop
	if err := server.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
}

// checkHost rejects the hosts that $ALLOWED_HOSTS does not list, as Django does, even in a health check. Without the variable, all pass.
func checkHost(next http.Handler) http.Handler {
	allowed := os.Getenv("ALLOWED_HOSTS")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := strings.Cut(r.Host, ":")
		if allowed != "" && !slices.Contains(strings.Split(allowed, ","), host) {
			http.Error(w, "invalid host "+host, http.StatusBadRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// consume runs jobs until it is stopped, and exits if its database fails.
func consume(stop <-chan os.Signal) {
	for len(stop) == 0 {
		job, err := query("take")
		if err == nil && job != "" {
			time.Sleep(5 * time.Millisecond)
			_, err = query("finish/" + job)
		}
		if err != nil {
			log.Fatal("fatal: ", err)
		}
	}
}

// enqueue adds one job, as a scheduled job would. It succeeds even while the database is down.
func enqueue() {
	if _, err := query("add"); err != nil {
		log.Print("error: ", err)
	}
}

func query(path string) (string, error) {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodPost, cmp.Or(os.Getenv("DATABASE_URL"), os.Getenv("QUEUE"))+path, nil)
	if err != nil {
		return "", err
	}
	request.SetBasicAuth("shop", os.Getenv("PASSWORD"))
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the database responds with %s", response.Status)
	}
	return string(body), err
}
