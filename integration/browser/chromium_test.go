package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-rod/rod"
	"github.com/go-rod/rod/lib/input"
	"github.com/go-rod/rod/lib/launcher"
	"github.com/go-rod/rod/lib/proto"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
)

// timeout bounds every wait. It is long because the machine may be overloaded.
const timeout = 2 * time.Minute

// A tab is the only tab of a browser. Its Must methods fail the test on an error.
type tab struct {
	*rod.Page
	t *testing.T
}

// openTab starts a browser that can reach only loopback: it resolves no host names, and all other
// addresses go to a proxy that rejects every request.
func openTab(t *testing.T) tab {
	binary, err := exec.LookPath("chromium")
	if err != nil {
		missing.Skip(t, "no chromium; .ci/integration-browser installs it")
	}
	proxy := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(proxy.Close)
	l := launcher.New().Bin(binary).Leakless(false).NoSandbox(os.Geteuid() == 0).Proxy(proxy.URL).
		Set("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1").
		Set("disable-component-update").Set("disable-gpu").Set("hide-scrollbars").
		Set("font-render-hinting", "none").Set("disable-lcd-text")
	address, err := l.Launch()
	must(t, err)
	t.Cleanup(func() { l.Kill(); l.Cleanup() })
	browser := rod.New().ControlURL(address).NoDefaultDevice().
		WithPanic(func(err any) { t.Fatal(err) })
	return tab{browser.MustConnect().MustPage(), t}
}

var must = realclient.Must

func (b tab) withoutScripts() tab {
	must(b.t, proto.EmulationSetScriptExecutionDisabled{Value: true}.Call(b))
	return b
}

func (b tab) open(address string) {
	b.t.Helper()
	b.MustNavigate(address)
	b.await(`location.href === arg`, address)
}

// await waits until the page has loaded and a JavaScript expression is true.
func (b tab) await(expression string, arg any) {
	b.t.Helper()
	for deadline := time.Now().Add(timeout); ; <-time.After(50 * time.Millisecond) {
		got, err := b.Eval(`arg => document.readyState === "complete" && `+expression, arg)
		if err == nil && got.Value.Bool() { // Eval fails during navigation
			return
		}
		if time.Now().After(deadline) {
			b.t.Fatalf("want %s with arg %v, got %v and:\n%s", expression, arg, err,
				b.MustEval(`() => document.body.innerText`).Str())
		}
	}
}

func (b tab) awaitText(text string) {
	b.t.Helper()
	b.await(`document.body.innerText.includes(arg)`, text)
}

func (b tab) awaitNoText(text string) {
	b.t.Helper()
	b.await(`!document.body.innerText.includes(arg)`, text)
}

func (b tab) press(keys ...input.Key) { must(b.t, b.Keyboard.Type(keys...)) }

// click waits for the first button or link with the given text, and clicks it with the mouse.
func (b tab) click(text string) {
	b.t.Helper()
	const find = `[...document.querySelectorAll("a, button")].find((e) => e.innerText === arg)`
	b.await(find+` !== undefined`, text)
	center := b.MustEval(`arg => {
		const e = `+find+`;
		e.scrollIntoView({block: "center"});
		const box = e.getBoundingClientRect();
		return [box.x + box.width / 2, box.y + box.height / 2];
	}`, text).Arr()
	b.Mouse.MustMoveTo(center[0].Num(), center[1].Num()).MustClick(proto.InputMouseButtonLeft)
}

// focused returns the name of the focused element.
func (b tab) focused() string {
	const script = `() => document.activeElement.ariaLabel ?? document.activeElement.innerText`
	return b.MustEval(script).Str()
}

// tabTo presses Tab until the named element has the focus.
func (b tab) tabTo(name string) {
	b.t.Helper()
	for range 30 {
		if b.press(input.Tab); b.focused() == name {
			return
		}
	}
	b.t.Fatalf("Tab does not reach %q", name)
}

// findVisualDefects is a script that lists a page's visual defects. Contrast follows WCAG 2.
const findVisualDefects = `dark => {
	const luminance = (color) => color.match(/[\d.]+/g).slice(0, 3).map((v) => v / 255)
		.map((v) => v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4)
		.reduce((sum, v, i) => sum + v * [0.2126, 0.7152, 0.0722][i], 0.05);
	const background = (e) => {
		const color = getComputedStyle(e).backgroundColor;
		return color === "rgba(0, 0, 0, 0)" ? background(e.parentElement) : luminance(color);
	};
	const found = [];
	if (document.documentElement.scrollWidth > innerWidth) found.push("the page scrolls horizontally");
	if (background(document.body) < 0.5 !== dark) found.push("wrong color scheme");
	for (const e of document.body.querySelectorAll("*")) {
		if (![...e.childNodes].some((n) => n.nodeValue?.trim())) continue;
		const ratio = luminance(getComputedStyle(e).color) / background(e);
		if (Math.max(ratio, 1 / ratio) < 4.5) found.push("low contrast: " + e.textContent);
	}
	return found.join("\n");
}`

// screenshot checks the page and saves a screenshot for each width and color scheme.
func (b tab) screenshot(name string) {
	b.t.Helper()
	for _, width := range []int{390, 1280} {
		for _, scheme := range []string{"dark", "light"} {
			b.MustSetViewport(width, 600, 1, false)
			must(b.t, proto.EmulationSetEmulatedMedia{Features: []*proto.EmulationMediaFeature{
				{Name: "prefers-color-scheme", Value: scheme},
				{Name: "prefers-reduced-motion", Value: "reduce"}}}.Call(b))
			b.await(`innerWidth === arg`, width)
			file := fmt.Sprintf("%s-%d-%s.png", name, width, scheme)
			if found := b.MustEval(findVisualDefects, scheme == "dark").Str(); found != "" {
				b.t.Errorf("%s: %s", file, found)
			}
			b.MustScreenshotFullPage(filepath.Join("..", "..", "out", "page", file))
		}
	}
}
