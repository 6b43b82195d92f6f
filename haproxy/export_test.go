package haproxy

// WriteSideFiles writes what HAProxy needs beside the file that Render gives.
func WriteSideFiles(c Config) error { return writeSideFiles(sideFiles(&c)) }
