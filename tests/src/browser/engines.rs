//! Starts the WebDriver server of each browser engine.

use std::path::Path;

use serde_json::{Value, json};

use super::START_TIMEOUT;
use crate::process::{Process, ProcessBuilder};
use crate::wait;

const CHROMIUM_ARGUMENTS: [&str; 11] = [
    "--host-resolver-rules=MAP *.lan 127.0.0.1",
    "--no-proxy-server",
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    // No page lives long enough to repay V8's optimizing compilers.
    "--js-flags=--max-opt=1",
];

/// These cost CPU time and do not affect pages: Chromium's own interface and services, and the
/// processes and frames that it prepares for navigations. It ignores unknown names.
const DISABLED_FEATURES: [&str; 13] = [
    "AutofillServerCommunication",
    "InitialWebUI",
    "MediaRouter",
    "OptimizationHints",
    "PaintHolding",
    "PreloadTopChromeWebUI",
    "RenderDocument",
    "SpareRendererForSitePerProcess",
    "Translate",
    "WebUIOmniboxAimPopup",
    "WebUIOmniboxFullPopup",
    "WebUIOmniboxPopup",
    "WebUIReloadButton",
];

/// A running WebDriver server.
pub(super) struct Driver {
    /// The server, and then any process that it needs.
    pub(super) processes: Vec<Process>,
    /// The settings of a new session.
    pub(super) capabilities: Value,
}

pub(super) fn chromium(directory: &Path, port: u16) -> Driver {
    let server = ProcessBuilder::system("chromedriver")
        .args([format!("--port={port}")])
        .directory(directory)
        .start(&directory.join("driver.log"));
    let mut arguments = Vec::from(CHROMIUM_ARGUMENTS.map(str::to_owned));
    arguments.extend([
        format!("--user-data-dir={}", directory.join("profile").display()),
        format!("--disable-features={}", DISABLED_FEATURES.join(",")),
    ]);
    // Start with an empty page instead of the New Tab page.
    let preferences =
        json!({ "session.restore_on_startup": 4, "session.startup_urls": ["data:,"] });
    Driver {
        processes: vec![server],
        capabilities: json!({
            "goog:chromeOptions": { "args": arguments, "prefs": preferences },
            "goog:loggingPrefs": { "browser": "ALL" },
        }),
    }
}

/// WebKitGTK has no headless mode, so it gets a virtual screen.
pub(super) fn webkit(directory: &Path, port: u16) -> Driver {
    let mut screen = ProcessBuilder::system("Xvfb")
        .args("-displayfd 1 -screen 0 1400x1000x24 -nolisten tcp".split(' '))
        .start(&directory.join("screen.log"));
    let display: u16 = wait::until("Xvfb has chosen a display", START_TIMEOUT, || {
        screen.must_run();
        let log = screen.log();
        let mut lines = log.split_inclusive('\n');
        lines.find_map(|line| line.strip_suffix('\n')?.parse().ok())
    });
    let server = ProcessBuilder::system("WebKitWebDriver")
        .args([format!("--port={port}")])
        .env("DISPLAY", format!(":{display}"))
        .env("GDK_BACKEND", "x11")
        .env("HOME", directory)
        .env("WEBKIT_DISABLE_COMPOSITING_MODE", "1")
        .directory(directory)
        .start(&directory.join("driver.log"));
    Driver {
        processes: vec![server, screen],
        capabilities: json!({}),
    }
}
