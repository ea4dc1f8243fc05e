// Package browser tests the status page in headless Chromium, and leaves screenshots in out/page.
// It needs chromium and redis-server, and no containers. Run it with .ci/browser.
package browser
