// Package bucket stores signed, encrypted backups in a folder of an S3-compatible bucket.
//
// An object is an age file. Its plain text begins with a YAML comment that holds an Ed25519 signature of the object's name and the rest
// of the text. The name has the backup's time, so an old backup cannot be passed off as a new one.
package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

const (
	// MaxContent is the size limit of an object's content.
	MaxContent = 64 << 20
	maxObject  = MaxContent + 1<<20
	maxObjects = 100_000
	// suffix ends the names of all objects.
	suffix = ".age"
)

// bucketHost matches the endpoints that DigitalOcean, AWS and Backblaze show for a bucket, which begin with the bucket's name.
var bucketHost = lazyregexp.New(`^(.+)\.(` +
	`[a-z]+[0-9]+\.digitaloceanspaces\.com|s3([.-][a-z0-9.-]+)?\.amazonaws\.com|s3\.[a-z0-9-]+\.backblazeb2\.com)$`)

// Credentials are an S3 access key. Temporary ones have a SessionToken.
type Credentials struct{ ID, Secret, SessionToken string }

// Folder is the place of one cluster's backups.
type Folder struct {
	client         *minio.Client
	bucket, prefix string
	url            string // with a trailing slash
}

// IsSealed reports whether a location needs the recovery key: it is in a bucket, or a file that was downloaded from one.
func IsSealed(location string) bool { return isURL(location) || strings.HasSuffix(location, suffix) }

// isURL reports whether a location is in a bucket, and not a file.
func isURL(location string) bool {
	return slices.ContainsFunc([]string{"https://", "http://", "s3://"}, func(s string) bool { return strings.HasPrefix(location, s) })
}

// SplitURL separates the URL of a folder from the name of an object in it, which is empty if the URL has none.
func SplitURL(location string) (folder, name string) {
	if strings.HasSuffix(location, suffix) {
		return path.Split(location)
	}
	return location, ""
}

// Open returns the folder at a URL. It sends no request.
func Open(location string, c Credentials, transport http.RoundTripper) (*Folder, error) {
	invalid := errors.New("the bucket's URL must be https://ENDPOINT/BUCKET/FOLDER, such as https://ams3.digitaloceanspaces.com/acme/shop")
	u, err := url.Parse(location)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.User != nil || strings.ContainsAny(location, "?#") {
		return nil, invalid
	}
	u.Host = strings.Replace(u.Host, ".cdn.digitaloceanspaces.com", ".digitaloceanspaces.com", 1) // the S3 API is at the CDN's origin
	if m := bucketHost.FindStringSubmatch(u.Host); m != nil {
		u.Host, u.Path = m[2], m[1]+u.Path
	}
	f := &Folder{url: strings.TrimRight(location, "/") + "/"}
	if f.bucket, f.prefix, _ = strings.Cut(path.Clean("/" + u.Path)[1:]+"/", "/"); f.bucket == "" {
		return nil, invalid
	}
	f.client, err = minio.New(u.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(strings.TrimSpace(c.ID), strings.TrimSpace(c.Secret), c.SessionToken),
		Secure: u.Scheme == "https", Transport: transport, MaxRetries: 3,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", invalid, err)
	}
	return f, nil
}

// URL returns that of an object.
func (f *Folder) URL(name string) string { return f.url + name }

// List returns the sorted names of the folder's objects, without other programs' files.
func (f *Folder) List(ctx context.Context) (names []string, err error) {
	count := 0
	// Not all services paginate version 2 of this call.
	for o := range f.client.ListObjectsIter(ctx, f.bucket, minio.ListObjectsOptions{Prefix: f.prefix, UseV1: true}) {
		if count++; count > maxObjects {
			o.Err = fmt.Errorf("it has more than %d objects: use a folder of its own", maxObjects)
		}
		if o.Err != nil {
			return nil, f.failed("list", "", o.Err)
		}
		if name := strings.TrimPrefix(o.Key, f.prefix); backupName.MatchString(name) || auditName.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, f.failed("list", "", ctx.Err())
}

// Put writes an object.
func (f *Folder) Put(ctx context.Context, name string, data []byte) error {
	// One plain request with Content-MD5 works everywhere, also with Object Lock. Chunked signatures and newer checksums do not.
	_, err := f.client.PutObject(ctx, f.bucket, f.prefix+name, bytes.NewReader(data), int64(len(data)),
		minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true, DisableContentSha256: true})
	return f.failed("write", name, err)
}

// CheckWrite writes a small object, and deletes it again if it may.
func (f *Folder) CheckWrite(ctx context.Context) error {
	const name = "write-test"
	if err := f.Put(ctx, name, []byte("doproxy tests its access key with this object.\n")); err != nil {
		return err
	}
	_ = f.Delete(ctx, name) // backups work without that, and the leader reports those that it cannot delete
	return nil
}

// IsDenied reports whether the service has rejected the access key or the bucket, as opposed to failing for the moment.
func IsDenied(err error) bool {
	_, isDenied := errors.AsType[denial](err)
	return isDenied
}

type denial struct{ error }

// WrittenAt returns when an object was written, by the service's clock.
func (f *Folder) WrittenAt(ctx context.Context, name string) (time.Time, error) {
	info, err := f.client.StatObject(ctx, f.bucket, f.prefix+name, minio.StatObjectOptions{})
	return info.LastModified, f.failed("read", name, err)
}

// Get reads an object. It truncates one that is too large to be valid.
func (f *Folder) Get(ctx context.Context, name string) ([]byte, error) {
	body, _, _, err := minio.Core{Client: f.client}.GetObject(ctx, f.bucket, f.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, f.failed("read", name, err)
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, maxObject))
	return data, f.failed("read", name, err)
}

// Delete deletes an object.
func (f *Folder) Delete(ctx context.Context, name string) error {
	return f.failed("delete", name, f.client.RemoveObject(ctx, f.bucket, f.prefix+name, minio.RemoveObjectOptions{}))
}

// failed adds the operation to an error, which may be nil, and bounds the server's text.
func (f *Folder) failed(verb, name string, err error) error {
	if err == nil {
		return nil
	}
	r := minio.ToErrorResponse(err)
	if r.Code != "" {
		err = fmt.Errorf("%.200q (%.40s)", strings.TrimSuffix(r.Error(), "."), r.Code)
	}
	isRejected := r.StatusCode == http.StatusForbidden || r.StatusCode == http.StatusUnauthorized || r.Code == minio.NoSuchBucket
	if isRejected && r.Code != "RequestTimeTooSkewed" {
		err = denial{err}
	}
	return fmt.Errorf("cannot %s %s: %w", verb, f.URL(name), err)
}
