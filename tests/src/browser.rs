//! Drives a browser over the W3C WebDriver protocol.
//!
//! The client is implemented here because the existing crates need licenses or TLS stacks that the
//! project does not allow.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

use self::engines::Driver;
use crate::background::wait_for;
use crate::process::Process;
use crate::{ports, programs, wait};

mod engines;

const START_TIMEOUT: Duration = Duration::from_secs(30);
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// WebKit's error codes for a script that a navigation interrupts. The code depends on the version.
const INTERRUPTED: [&str; 2] = ["no such frame", "no such window"];

/// Returns axe-core's findings, one string each. All rules run: `resultTypes` only omits the
/// descriptions of the elements that pass.
const AXE_RUN: &str = "return axe.run({ resultTypes: ['violations'] })
    .then(({ violations }) => violations.map(({ id, help, nodes }) =>
    `${id}: ${help}: ${nodes.map(node => node.html.slice(0, 200)).join(' | ')}`))";

/// A browser with its own profile.
pub struct Browser {
    client: reqwest::Client,
    session: String,
    is_webkit: bool,
    // Drop order: the driver and its browser before their directory.
    _processes: Vec<Process>,
    _directory: TempDir,
}

impl Browser {
    /// Starts headless Chromium.
    #[must_use]
    pub fn start() -> Self {
        Self::start_with(engines::chromium)
    }

    /// Starts WebKit, Safari's engine. It supports neither emulation nor [`Self::errors`].
    #[must_use]
    pub fn start_webkit() -> Self {
        let mut browser = Self::start_with(engines::webkit);
        browser.is_webkit = true;
        browser
    }

    fn start_with(engine: fn(&Path, u16) -> Driver) -> Self {
        let directory = TempDir::with_prefix("vigilmon-browser-")
            .expect("a temporary directory can be created");
        let port = ports::free();
        let driver = engine(directory.path(), port);
        let client = reqwest::Client::builder()
            .timeout(CALL_TIMEOUT)
            .no_proxy()
            .build()
            .expect("the HTTP client can be built");
        let base = format!("http://127.0.0.1:{port}");
        let options = json!({ "capabilities": { "alwaysMatch": driver.capabilities } });
        let session = wait::until("the browser has started", START_TIMEOUT, || {
            let response = call(&client, &format!("{base}/session"), &options)
                .ok()?
                .inspect_err(|error| eprintln!("the browser did not start: {error}"))
                .ok()?;
            response["sessionId"].as_str().map(str::to_owned)
        });
        Self {
            client,
            session: format!("{base}/session/{session}"),
            is_webkit: false,
            _processes: driver.processes,
            _directory: directory,
        }
    }

    /// Opens a page and waits until it is loaded.
    #[track_caller]
    pub fn open(&self, url: &str) {
        self.command("url", &json!({ "url": url }));
        // WebKit's driver returns before the page's modules have run.
        wait::until_true("the page is loaded", CALL_TIMEOUT, || {
            !self.is_webkit || self.eval("document.readyState") == "complete"
        });
    }

    /// Presses Back. Do not navigate with [`Self::eval`], which could run the script twice.
    #[track_caller]
    pub fn back(&self) {
        self.command("back", &json!({}));
    }

    /// Presses Forward.
    #[track_caller]
    pub fn forward(&self) {
        self.command("forward", &json!({}));
    }

    /// Presses Reload.
    #[track_caller]
    pub fn reload(&self) {
        self.command("refresh", &json!({}));
    }

    /// Evaluates a JavaScript expression. If a navigation interrupts it, it runs again in the new page.
    #[track_caller]
    pub fn eval(&self, expression: &str) -> Value {
        let script = json!({ "script": format!("return ({expression});"), "args": [] });
        // ChromeDriver repeats an interrupted script itself.
        let is_interrupted =
            |error: &Value| self.is_webkit && INTERRUPTED.iter().any(|it| error["error"] == *it);
        let description = format!("the browser runs {expression} without an interruption");
        wait::until(&description, CALL_TIMEOUT, || {
            let result = self.try_command("execute/sync", &script);
            (!result.as_ref().is_err_and(is_interrupted)).then_some(result)
        })
        .unwrap_or_else(|error| panic!("the browser rejected {expression}: {error}"))
    }

    /// The text of the first matching element, or an empty string.
    #[track_caller]
    #[must_use]
    pub fn text(&self, selector: &str) -> String {
        let found = self.eval(&format!(
            "document.querySelector({})?.innerText ?? ''",
            json!(selector)
        ));
        found.as_str().unwrap_or_default().to_owned()
    }

    /// Clicks the first matching element.
    #[track_caller]
    pub fn press(&self, selector: &str) {
        let by = json!({ "using": "css selector", "value": selector });
        let found = self.command("element", &by);
        let id = found.as_object().and_then(|found| found.values().next());
        let id = id.and_then(Value::as_str).expect("an element has an id");
        self.command(&format!("element/{id}/click"), &json!({}));
    }

    /// Clicks twice, slowly enough for a navigation to start in between. The mouse does not move in
    /// between, because WebKit's driver would wait for that navigation.
    #[track_caller]
    pub fn double_click(&self, selector: &str) {
        let element = format!("document.querySelector({})", json!(selector));
        self.eval(&format!("{element}.scrollIntoView({{ block: 'center' }})"));
        self.hover(selector);
        let click = ["pointerDown", "pointerUp"].map(|it| json!({ "type": it, "button": 0 }));
        let pause = [json!({ "type": "pause", "duration": 400 })];
        self.pointer("mouse", &[&click[..], &pause, &click].concat());
    }

    /// Clicks the start of a text whose center may be a link.
    #[track_caller]
    pub fn press_first_word(&self, selector: &str) {
        let at = self.eval(&format!(
            "(it => {{ it.scrollIntoView({{ block: 'center' }}); const box = it.getBoundingClientRect(); \
             return [box.x + 5, box.y + 8].map(Math.round); }})(document.querySelector({}))",
            json!(selector)
        ));
        self.point_at("mouse", &at, &["pointerDown", "pointerUp"]);
    }

    /// Presses keys on the keyboard. `\u{e004}` is Tab and `\u{e007}` is Enter.
    #[track_caller]
    pub fn type_keys(&self, keys: &str) {
        let stroke =
            |key: char| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key }));
        let strokes: Vec<Value> = keys.chars().flat_map(stroke).collect();
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": strokes });
        self.command("actions", &json!({ "actions": [keyboard] }));
    }

    /// Presses a key together with Control, such as `v` to paste.
    #[track_caller]
    pub fn type_shortcut(&self, key: char) {
        const CONTROL: char = '\u{e009}';
        let strokes = [
            ("keyDown", CONTROL),
            ("keyDown", key),
            ("keyUp", key),
            ("keyUp", CONTROL),
        ];
        let strokes = strokes.map(|(kind, key)| json!({ "type": kind, "value": key }));
        let keyboard = json!({ "type": "key", "id": "keyboard", "actions": strokes });
        self.command("actions", &json!({ "actions": [keyboard] }));
    }

    /// Moves the mouse to the center of the first matching element.
    #[track_caller]
    pub fn hover(&self, selector: &str) {
        self.point("mouse", selector, 0, &[]);
    }

    /// Taps `offset` pixels to the right of the center of the first matching element.
    #[track_caller]
    pub fn tap(&self, selector: &str, offset: i64) {
        self.point("touch", selector, offset, &["pointerDown", "pointerUp"]);
    }

    /// Presses the mouse button `from` pixels to the right of the center of the first matching element,
    /// and moves the mouse to `to`. [`Self::release`] ends the drag.
    #[track_caller]
    pub fn drag(&self, selector: &str, from: i64, to: i64) {
        self.point("mouse", selector, from, &["pointerDown"]);
        self.point("mouse", selector, to, &[]);
    }

    /// Releases the mouse button.
    #[track_caller]
    pub fn release(&self) {
        self.pointer("mouse", &[json!({ "type": "pointerUp", "button": 0 })]);
    }

    #[track_caller]
    fn point(&self, kind: &str, selector: &str, offset: i64, then: &[&str]) {
        let at = self.eval(&format!(
            "(box => [box.x + box.width / 2 + {offset}, box.y + box.height / 2].map(Math.round))\
             (document.querySelector({}).getBoundingClientRect())",
            json!(selector)
        ));
        self.point_at(kind, &at, then);
    }

    #[track_caller]
    fn point_at(&self, kind: &str, at: &Value, then: &[&str]) {
        let mut actions = vec![json!({ "type": "pointerMove", "x": at[0], "y": at[1] })];
        actions.extend(then.iter().map(|it| json!({ "type": it, "button": 0 })));
        self.pointer(kind, &actions);
    }

    #[track_caller]
    fn pointer(&self, kind: &str, actions: &[Value]) {
        let pointer = json!({
            "type": "pointer", "id": kind, "parameters": { "pointerType": kind }, "actions": actions,
        });
        self.command("actions", &json!({ "actions": [pointer] }));
    }

    /// Runs a script in each page that is opened afterward, before the page's own scripts.
    #[track_caller]
    pub fn prepare_pages(&self, script: &str) {
        let script = json!({ "source": script });
        self.devtools("Page.addScriptToEvaluateOnNewDocument", &script);
    }

    /// Emulates a device whose only pointer is a touch screen.
    #[track_caller]
    pub fn use_touch_screen(&self) {
        let enabled = json!({ "enabled": true });
        self.devtools("Emulation.setTouchEmulationEnabled", &enabled);
    }

    /// Disables the scripts of the pages that are opened afterward. [`Self::eval`] still works.
    #[track_caller]
    pub fn disable_page_scripts(&self) {
        let disabled = json!({ "value": true });
        self.devtools("Emulation.setScriptExecutionDisabled", &disabled);
    }

    /// Emulates a screen of this width, with a light or dark color scheme.
    #[track_caller]
    pub fn show_as(&self, width: u32, dark: bool) {
        self.resize(width, 844);
        let scheme = if dark { "dark" } else { "light" };
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.devtools("Emulation.setEmulatedMedia", &media);
    }

    /// Emulates a screen of this size.
    #[track_caller]
    pub fn resize(&self, width: u32, height: u32) {
        let screen = json!({
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600,
        });
        self.devtools("Emulation.setDeviceMetricsOverride", &screen);
    }

    /// Emulates an IANA time zone.
    #[track_caller]
    pub fn set_time_zone(&self, zone: &str) {
        let zone = json!({ "timezoneId": zone });
        self.devtools("Emulation.setTimezoneOverride", &zone);
    }

    /// The console errors since the last call.
    #[track_caller]
    #[must_use]
    pub fn errors(&self) -> Vec<String> {
        let log = self.command("se/log", &json!({ "type": "browser" }));
        let entries = log.as_array().cloned().unwrap_or_default();
        let severe = entries.iter().filter(|entry| entry["level"] == "SEVERE");
        severe.map(|entry| entry["message"].to_string()).collect()
    }

    /// Runs the accessibility checker axe-core on the page. Each finding has the rule, the fix and
    /// the elements.
    #[track_caller]
    #[must_use]
    pub fn accessibility_findings(&self) -> Vec<String> {
        // Compiling axe-core is expensive, so a document keeps it. Each script is complete, in case the
        // document is replaced between them.
        let run =
            |script: String| self.command("execute/sync", &json!({ "script": script, "args": [] }));
        let mut found = run(format!("if (!window.axe?.run) return null;\n{AXE_RUN}"));
        if found.is_null() {
            let axe = programs::python_file("axe_core_python/axe.min.js");
            let axe = std::fs::read_to_string(axe).expect("axe.min.js is readable");
            found = run(format!("{axe};\n{AXE_RUN}"));
        }
        let found = found.as_array().expect("the script returns an array");
        found.iter().map(ToString::to_string).collect()
    }

    #[track_caller]
    fn devtools(&self, command: &str, parameters: &Value) {
        let body = json!({ "cmd": command, "params": parameters });
        self.command("goog/cdp/execute", &body);
    }

    #[track_caller]
    fn command(&self, path: &str, body: &Value) -> Value {
        self.try_command(path, body)
            .unwrap_or_else(|error| panic!("the browser rejected {path} {body}: {error}"))
    }

    #[track_caller]
    fn try_command(&self, path: &str, body: &Value) -> Result<Value, Value> {
        call(&self.client, &format!("{}/{path}", self.session), body)
            .unwrap_or_else(|error| panic!("no response to {path} {body}: {error:?}"))
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // The browser may have exited already.
        let _ = wait_for(async { self.client.delete(&self.session).send().await });
    }
}

/// Sends a command, and returns its result or WebDriver's error object.
fn call(
    client: &reqwest::Client,
    url: &str,
    body: &Value,
) -> reqwest::Result<Result<Value, Value>> {
    wait_for(async {
        let response = client.post(url).json(body).send().await?;
        let is_success = response.status().is_success();
        let value = response.json::<Value>().await?["value"].take();
        Ok(if is_success { Ok(value) } else { Err(value) })
    })
}
