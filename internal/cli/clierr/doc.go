// Package clierr defines exit codes and formats errors, with suggested fixes, as text or JSON. It makes no API calls.
package clierr
